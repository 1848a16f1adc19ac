package metaq.test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.alibaba.cloud.stream.binder.rocketmq.RocketMQMessageChannelBinder;
import io.metaq.InvalidMessageException;
import io.metaq.jdbc.Work;
import io.metaq.spring.OutboxTemplate;
import io.metaq.spring.ProcessOnce;
import java.util.Arrays;
import java.util.Collections;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Function;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.cloud.stream.binder.BinderCustomizer;
import org.springframework.cloud.stream.binding.BindingService;
import org.springframework.cloud.stream.binding.BindingsLifecycleController;
import org.springframework.cloud.stream.function.StreamBridge;
import org.springframework.context.annotation.Bean;
import org.springframework.integration.config.GlobalChannelInterceptor;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.messaging.Message;
import org.springframework.messaging.MessageChannel;
import org.springframework.messaging.support.ChannelInterceptor;
import org.springframework.messaging.support.ErrorMessage;
import org.springframework.messaging.support.MessageBuilder;
import org.springframework.transaction.annotation.Isolation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.util.ClassUtils;
import reactor.core.publisher.Flux;

/** The starter beside Spring Cloud Stream's RocketMQ binder, without rocketmq-spring. */
class BinderTest extends StackRig {
    private static final String STREAM = "spring.cloud.stream.";
    private static final String INPUT = STREAM + "bindings.billing-in-0.";
    private static final String CONSUMER = STREAM + "rocketmq.bindings.billing-in-0.consumer.";

    @BeforeEach
    void connect() {
        topics("shop%orders", "shop%invoices");
        run("group create shop%billing");
        set("", "spring.cloud.function.definition=billing", "logging.level.org.springframework.integration.handler.LoggingHandler=off");
        set(STREAM + "rocketmq.binder.", "name-server=${address}", "access-key=writer", "secret-key=${writer}", "namespace=shop");
        set(STREAM + "rocketmq.default.", "producer.enable-msg-trace=false", "producer.send-msg-timeout=20000", "consumer.enable-msg-trace=false");
        set(STREAM + "bindings.", "placed-out-0.destination=orders", "billing-out-0.destination=invoices");
        set(INPUT, "destination=orders", "group=billing", "consumer.back-off-initial-interval=1");
        set(CONSUMER, "access-key=reader", "secret-key=${reader}", "consume-from-where=CONSUME_FROM_FIRST_OFFSET", "push.max-reconsume-times=1");
    }

    @Test
    void onceRetriesAndLargeBodies() throws Exception {
        assertFalse(ClassUtils.isPresent("org.apache.rocketmq.spring.core.RocketMQTemplate", null));
        start(Lambda.class);
        send("placed-out-0", "a", "a", "flaky", "later", "never", "broken", "uncommitted");
        commit(outbox -> outbox.send("orders:paid", large()));
        await(() -> count("billing", "processed") == 5 && count("billing", "duplicate") == 1);
        await(() -> deadLetters("shop%billing").contains("java.lang.NumberFormatException: no price"));
        await(() -> deadLetters("shop%billing").contains("java.lang.ArithmeticException: broken"));
        assertEquals("5242880 a flaky later uncommitted", effects());
        assertEquals(1, Collections.frequency(CALLS, "never"));
        assertEquals(6, Collections.frequency(CALLS, "broken"), "three attempts of the binder for each of two deliveries");
        await(() -> health().startsWith("UP {waiting=0, refused=0"));
    }

    @Test
    void retryWorksInAnOrderedBinding() throws Exception {
        set(CONSUMER, "push.orderly=true", "push.max-reconsume-times=5");
        start(Lambda.class);
        send("orders", "never", "later", "z");
        await(() -> count("billing", "processed") == 2);
        assertEquals("never later later z", String.join(" ", CALLS));
        assertEquals("later z", effects());
        await(() -> deadLetters("shop%billing").contains("java.lang.NumberFormatException: no price"));
    }

    @Test
    void anErrorHandlerSettlesAFailureButLeavesNoRecord() throws Exception {
        set(INPUT, "error-handler-definition=handler", "consumer.max-attempts=1");
        start(Lambda.class, Handler.class);
        send("orders", "broken", "flaky", "flaky", "never", "later");
        await(() -> effects().contains("later"));
        assertEquals("broken handled flaky handled flaky never later later", String.join(" ", CALLS));
        assertEquals("flaky later", effects());
        await(() -> deadLetters("shop%billing").contains("no price"));
        assertFalse(deadLetters("shop%billing").contains("ArithmeticException"));
    }

    @Test
    void anErrorHandlerDoesNotSettleAFailureOfTheRecord() throws Exception {
        set(INPUT, "error-handler-definition=handler", "consumer.max-attempts=1");
        start(Lambda.class, Handler.class);
        send("orders", "uncommitted");
        await(() -> effects().equals("uncommitted"));
    }

    @Test
    void aTransactionalClassKeepsItsIsolationOnTwoTopicsAndAfterARebind() throws Exception {
        set(INPUT, "destination=orders,invoices");
        start(WithClass.class);
        assertEquals("customized customized", CALLS.take() + " " + CALLS.take());
        send("orders", "a");
        send("invoices", "a");
        await(() -> count("billing", "processed") == 2);
        BindingService bindings = context.getBean(BindingService.class);
        bindings.unbindConsumers("billing-in-0");
        send("orders", "a", "b");
        bindings.bindConsumer(context.getBean("billing-in-0"), "billing-in-0");
        await(() -> count("billing", "processed") == 3);
        CALLS.removeIf("customized"::equals);
        assertEquals("a:repeatable read, a:repeatable read, b:repeatable read", String.join(", ", CALLS));
    }

    @Test
    void theResultOfAFunctionIsSentOnceAndOnlyAfterTheCommit() throws Exception {
        set("", "spring.cloud.function.definition=bill|upper");
        set(STREAM + "function.bindings.", "bill|upper-in-0=billing-in-0", "bill|upper-out-0=billing-out-0");
        set(STREAM + "bindings.billing-out-0.producer.", "partition-key-expression='one'");
        start(Functions.class);
        run("access rule set writer Topic:shop%invoices --actions pub --deny");
        send("orders", "a", "a", "uncommitted", "z");
        await(() -> count("billing", "processed") == 3);
        assertEquals("", stored("shop%invoices"));
        run("access rule set writer Topic:shop%invoices --actions pub");
        await(() -> stored("shop%invoices").contains("Z"));
        assertEquals("A,UNCOMMITTED,Z,", stored("shop%invoices"));
        assertEquals("a uncommitted z", effects());
    }

    @Test
    void aTransactionalFunctionChoosesTheDestinationOfItsResult() throws Exception {
        topics("shop%archive");
        start(WithRouter.class);
        send("orders", "uncommitted", "uncommitted");
        await(() -> count("billing", "duplicate") == 1 && health().contains("waiting=0"));
        assertEquals("serializable,", stored("shop%archive"));
        assertEquals("uncommitted", effects());
        Object ofRetry = MessageBuilder.withPayload("a").setHeader("METAQ_ERROR", "old").setHeader("LAST_ATTEMPT", "true").build();
        assertEquals(0, context.getBean(OutboxTemplate.class).message("orders", ofRetry).build().properties().keySet().stream()
            .filter(name -> name.matches("METAQ_ERROR|LAST_ATTEMPT")).count());
    }

    @Test
    void withoutAnOutboxAResultThatIsNotSentFailsTheMessage() throws Exception {
        set("", "spring.cloud.function.definition=bill", "metaq.outbox.enabled=false", "logging.level.com.alibaba=off");
        set(STREAM + "function.bindings.", "bill-in-0=billing-in-0", "bill-out-0=billing-out-0");
        set(CONSUMER, "push.max-reconsume-times=1000");
        start(Functions.class);
        run("access rule set writer Topic:shop%invoices --actions pub --deny");
        context.getBean(StreamBridge.class).send("orders", "a");
        await(() -> count("billing", "failed") > 0);
        assertEquals("", effects());
        run("access rule set writer Topic:shop%invoices --actions pub");
        await(() -> effects().equals("a"));
        assertEquals("a,", stored("shop%invoices"));
    }

    @Test
    void messagesEqualThoseOfStreamBridge() throws Exception {
        set(STREAM + "bindings.", "text.destination=orders", "text.content-type=text/plain", "raw.destination=orders", "raw.producer.use-native-encoding=true",
            "split.destination=orders", "split.producer.partition-key-expression=headers['KEYS']", "chosen.destination=orders");
        set(STREAM + "rocketmq.bindings.", "chosen.producer.message-queue-selector=selector");
        set(INPUT, "consumer.use-native-decoding=true");
        start(Recorder.class);
        for (String destination : new String[] {"placed-out-0", "orders", "text", "raw"}) {
            for (Object payload : Arrays.asList("订单", new byte[] {65}, "text".equals(destination) ? "b" : Collections.singletonMap("n", 1))) {
                Message<?> message = MessageBuilder.fromMessage(keyed(payload, "k l")).setHeader("TAGS", "paid").setHeader("region", "north").build();
                context.getBean(StreamBridge.class).send(destination, message);
                String direct = CALLS.take().split(" ", 2)[1];
                AtomicReference<String> id = new AtomicReference<>();
                commit(outbox -> id.set(outbox.send(outbox.message(destination, message).build())));
                assertEquals(id.get() + " " + direct, CALLS.take(), destination);
            }
        }
        assertEquals("k", context.getBean(OutboxTemplate.class).message("split", keyed("a", "k")).build().orderKey());
        for (String destination : new String[] {"", ":tag", "no topic", "split", "chosen"}) {
            assertThrows(InvalidMessageException.class, () -> commit(outbox -> outbox.send(destination, "a")), destination);
        }
        assertThrows(InvalidMessageException.class, () -> commit(outbox -> outbox.send("raw", new byte[0])));
    }

    @Test
    void aBindingHasItsOwnBinderAndNamespace() throws Exception {
        topics("branch%orders");
        set(STREAM, "default-binder=main", "binders.main.type=rocketmq", "binders.branch.type=rocketmq", "bindings.far.destination=orders",
            "bindings.far.binder=branch", "binders.branch.environment.spring.cloud.stream.rocketmq.binder.namespace=branch");
        set(INPUT, "binder=branch");
        run("group create branch%billing");
        start(Lambda.class);
        send("placed-out-0", "near");
        send("far", "far", "far");
        await(() -> count("billing", "duplicate") == 1);
        assertEquals("far", effects());
        assertEquals("near,", stored("shop%orders"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "io.metaq.spring.MetaQAutoConfiguration"})
    void aListenerWithoutTheAnnotationIsAsWithoutTheStarter(String excluded) throws Exception {
        set("", "spring.autoconfigure.exclude=" + excluded);
        properties.remove(CONSUMER + "push.max-reconsume-times=1");
        set(INPUT, "consumer.auto-startup=false");
        start(Plain.class);
        BindingsLifecycleController bindings = context.getBean(BindingsLifecycleController.class);
        assertContains(bindings.queryStates().toString(), "state=stopped");
        bindings.start("billing-in-0");
        Arrays.asList("a", "a", "broken").forEach(body -> context.getBean(StreamBridge.class).send("orders", keyed(body, body)));
        await(() -> deadLetters("shop%billing").contains("broken"));
        assertEquals("a a broken broken broken", String.join(" ", CALLS));
    }

    @Test
    void anAnnotationThatCannotWorkStopsTheStart() {
        set("", "logging.level.root=off");
        assertNoStart("reactive", Reactive.class);
        set("", "spring.cloud.function.definition=handler", STREAM + "pollable-source=billing");
        assertNoStart("@ProcessOnce", Lambda.class, Handler.class);
    }

    static class Lambda {
        @Bean
        @ProcessOnce(key = "KEYS")
        Consumer<String> billing(Work work) {
            return work::perform;
        }
    }

    static class Handler {
        @Bean
        Consumer<ErrorMessage> handler() {
            return error -> CALLS.add("handled");
        }
    }

    static class Functions {
        @Bean
        @ProcessOnce(key = "KEYS")
        Function<String, String> bill(Work work) {
            return body -> {
                work.perform(body);
                return body;
            };
        }

        @Bean
        Function<String, String> upper() {
            return body -> body.toUpperCase(Locale.ROOT);
        }
    }

    static class WithClass {
        @Bean
        Billing billing() {
            return new Billing();
        }

        @Bean
        BinderCustomizer customizer() {
            return (binder, name) -> RocketMQMessageChannelBinder.class.cast(binder)
                .setConsumerEndpointCustomizer((endpoint, topic, group) -> CALLS.add("customized"));
        }
    }

    @ProcessOnce(key = "KEYS")
    static class Billing implements Consumer<String> {
        @Autowired
        JdbcTemplate jdbc;

        @Override
        @Transactional(isolation = Isolation.REPEATABLE_READ)
        public void accept(String body) {
            CALLS.add(body + ":" + jdbc.queryForObject("SHOW transaction_isolation", String.class));
        }
    }

    static class WithRouter {
        @Bean
        @ProcessOnce(key = "KEYS")
        Router billing() {
            return new Router();
        }
    }

    static class Router implements Function<String, Message<String>> {
        @Autowired
        JdbcTemplate jdbc;
        @Autowired
        Work work;

        @Override
        @Transactional(isolation = Isolation.SERIALIZABLE)
        public Message<String> apply(String body) {
            work.perform(body);
            return MessageBuilder.withPayload(jdbc.queryForObject("SHOW transaction_isolation", String.class))
                .setHeader("spring.cloud.stream.sendto.destination", "archive").build();
        }
    }

    static class Recorder {
        @Bean
        Consumer<Message<byte[]>> billing() {
            return message -> {
                Map<String, Object> headers = new TreeMap<>(message.getHeaders());
                Object id = headers.remove("ROCKET_MQ_MESSAGE_ID");
                headers.keySet().removeIf(name -> name.matches("id|timestamp|ROCKET_MQ_BORN.*"));
                CALLS.add(id + " " + Arrays.toString(message.getPayload()) + headers);
            };
        }

        @Bean
        @GlobalChannelInterceptor(patterns = "placed-*")
        ChannelInterceptor tenant() {
            return new ChannelInterceptor() {
                @Override
                public Message<?> preSend(Message<?> message, MessageChannel channel) {
                    return MessageBuilder.fromMessage(message).setHeader("tenant", "7").build();
                }
            };
        }
    }

    static class Plain {
        @Bean
        Consumer<String> billing() {
            return body -> {
                CALLS.add(body);
                if ("broken".equals(body)) {
                    throw new ArithmeticException(body);
                }
            };
        }
    }

    static class Reactive {
        @Bean
        @ProcessOnce
        Function<Flux<String>, Flux<String>> billing() {
            return bodies -> bodies;
        }
    }
}
