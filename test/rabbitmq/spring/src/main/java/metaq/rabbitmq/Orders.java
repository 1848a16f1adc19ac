package metaq.rabbitmq;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.amqp.core.Declarables;
import org.springframework.amqp.core.QueueBuilder;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.amqp.rabbit.connection.CorrelationData;
import org.springframework.amqp.rabbit.core.RabbitTemplate;
import org.springframework.boot.ApplicationRunner;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.messaging.handler.annotation.Header;

/** A listener with retries. An order that it rejects waits in a second queue until it expires, and then reaches a third. */
@Configuration
class Orders {
    private static final Flow GOOD = new Flow("spring-retried");
    private static final Flow BAD = new Flow("spring-dead");

    private final Set<Integer> tried = ConcurrentHashMap.newKeySet();

    @Bean
    Declarables orderQueues() {
        return new Declarables(
            QueueBuilder.durable("orders").deadLetterExchange("").deadLetterRoutingKey("orders.waiting").build(),
            QueueBuilder.durable("orders.waiting").ttl(1000).deadLetterExchange("").deadLetterRoutingKey("orders.dead").build(),
            QueueBuilder.durable("orders.dead").build());
    }

    /** A bad order has a negative number. */
    @Bean
    ApplicationRunner orderSenders(RabbitTemplate template) {
        return arguments -> {
            GOOD.start(number -> send(template, number));
            BAD.start(number -> send(template, -number));
        };
    }

    private static void send(RabbitTemplate template, int order) throws Exception {
        CorrelationData sent = new CorrelationData();
        template.convertAndSend("", "orders", String.valueOf(order), sent);
        CorrelationData.Confirm confirm = sent.getFuture().get();
        if (!confirm.ack()) {
            throw new IOException("not confirmed: " + confirm.reason());
        }
    }

    @RabbitListener(queues = "orders")
    void process(int order) {
        if (order < 0 || tried.add(order)) {
            throw new IllegalStateException("a good order fails once, and a bad one always");
        }
        GOOD.received(order, true);
    }

    @RabbitListener(queues = "orders.dead")
    void bury(int order, @Header(name = "x-death", required = false) List<Map<String, ?>> deaths) {
        List<String> history = deaths == null ? List.of() : deaths.stream().map(d -> d.get("reason") + " " + d.get("count") + " " + d.get("queue")).toList();
        BAD.received(-order, order < 0 && history.equals(List.of("expired 1 orders.waiting", "rejected 1 orders")));
    }
}
