package metaq.test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.metaq.InvalidMessageException;
import io.metaq.Retry;
import io.metaq.jdbc.Outbox;
import io.metaq.spring.ProcessOnce;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collections;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.rocketmq.client.annotation.RocketMQMessageListener;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.core.RocketMQClientTemplate;
import org.apache.rocketmq.client.core.RocketMQListener;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.messaging.Message;
import org.springframework.messaging.support.MessageBuilder;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.util.ClassUtils;

/** The starter beside rocketmq-v5-client-spring-boot-starter, without the classic client. */
class GrpcStarterTest extends StackRig {
    @BeforeEach
    void connect() {
        topics("shop%orders");
        set("rocketmq.producer.", "endpoints=${address}", "access-key=writer", "secret-key=${writer}", "namespace=shop", "request-timeout=30");
        set("rocketmq.push-consumer.", "endpoints=${address}", "access-key=reader", "secret-key=${reader}", "topic=orders", "tag=*");
    }

    private static String body(MessageView message) {
        return StandardCharsets.UTF_8.decode(message.getBody()).toString();
    }

    @Test
    void onceRetriesAndLargeBodies() throws Exception {
        assertFalse(ClassUtils.isPresent("org.apache.rocketmq.client.producer.DefaultMQProducer", null));
        run("group create shop%billing --retry-max 1");
        start(Billing.class);
        send("orders:paid", "a", "a", "flaky", "later", "never", "broken", "uncommitted");
        commit(outbox -> outbox.send("orders", large()));
        await(() -> count("billing", "processed") == 5 && count("billing", "duplicate") == 1);
        await(() -> deadLetters("shop%billing").contains("java.lang.NumberFormatException: no price"));
        await(() -> deadLetters("shop%billing").contains("java.lang.ArithmeticException: broken"));
        assertEquals("5242880 a flaky later uncommitted", effects());
        assertEquals(1, Collections.frequency(CALLS, "never"));
        await(() -> health().startsWith("UP {waiting=0, refused=0"));
    }

    @Test
    void retryWorksInAFifoGroup() throws Exception {
        run("group create shop%billing --orderly --retry-max 2");
        start(Billing.class);
        send("orders", "never", "later", "flaky", "z");
        await(() -> count("billing", "processed") == 3);
        assertEquals("never later later flaky flaky z", String.join(" ", CALLS));
        assertEquals("flaky later z", effects());
        assertContains(deadLetters("shop%billing"), "java.lang.NumberFormatException: no price");
    }

    @Test
    void waitingInAFifoGroupNeitherUsesNorAddsAttempts() throws Exception {
        run("group create shop%billing --orderly --retry-max 1");
        start(Waiter.class);
        send("orders", "a");
        await(() -> deadLetters("shop%billing").contains("attempt 2"));
        assertEquals("1 2", String.join(" ", CALLS));
    }

    @Test
    void messagesEqualThoseOfTheTemplate() throws Exception {
        run("group create shop%billing");
        start(Recorder.class);
        for (Object payload : Arrays.asList("订单", new byte[] {65}, Collections.singletonMap("n", 1), 7)) {
            Message<?> message = MessageBuilder.withPayload(payload).setHeader("rocketmq_KEYS", "k").setHeader("region", "north").build();
            context.getBean(RocketMQClientTemplate.class).syncSendNormalMessage("orders:paid", message);
            String direct = CALLS.take().split(" ", 2)[1];
            AtomicReference<String> id = new AtomicReference<>();
            commit(outbox -> id.set(outbox.send(outbox.message("orders:paid", message).build())));
            assertEquals(id.get() + " " + direct, CALLS.take());
        }
        for (String destination : new String[] {"", ":tag", "no topic", "orders:a|b"}) {
            assertThrows(InvalidMessageException.class, () -> send(destination, "a"), destination);
        }
        assertThrows(InvalidMessageException.class, () -> send("orders", ""));
    }

    @Test
    void theApplicationStartsAndSendsDuringAnOutage() throws Exception {
        set("rocketmq.producer.", "topic=orders");
        metaq.kill();
        start();
        send("orders", "a");
        await(() -> context.getBean(Outbox.class).failures() > 0);
        metaq.start();
        await(() -> stored("shop%orders").equals("a,"));
    }

    @ProcessOnce(key = "KEYS")
    @RocketMQMessageListener(consumerGroup = "billing", namespace = "shop", requestTimeout = 30)
    static class Billing implements RocketMQListener {
        @Autowired
        Work work;

        @Override
        @Transactional
        public ConsumeResult consume(MessageView message) {
            boolean declines = "flaky".equals(body(message));
            try {
                work.perform(body(message));
            } catch (ArithmeticException e) {
                if (declines) {
                    return ConsumeResult.FAILURE;
                }
                throw e;
            }
            return ConsumeResult.SUCCESS;
        }
    }

    @RocketMQMessageListener(consumerGroup = "billing", namespace = "shop", requestTimeout = 30)
    static class Waiter implements RocketMQListener {
        @Override
        public ConsumeResult consume(MessageView message) {
            CALLS.add(Integer.toString(message.getDeliveryAttempt()));
            throw Retry.after(Duration.ofMillis(3500), new IllegalStateException("attempt " + message.getDeliveryAttempt()));
        }
    }

    @RocketMQMessageListener(consumerGroup = "billing", namespace = "shop", requestTimeout = 30)
    static class Recorder implements RocketMQListener {
        @Override
        public ConsumeResult consume(MessageView message) {
            Map<String, String> properties = new TreeMap<>(message.getProperties());
            properties.keySet().removeAll(Arrays.asList("id", "timestamp"));
            CALLS.add(message.getMessageId() + " " + body(message) + message.getTag() + message.getKeys() + properties);
            return ConsumeResult.SUCCESS;
        }
    }
}
