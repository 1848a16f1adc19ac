package metaq.test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import com.google.gson.JsonObject;
import io.metaq.Processor;
import io.metaq.Retry;
import io.metaq.Sender;
import io.metaq.classic.Classic;
import io.metaq.grpc.Grpc;
import java.io.UncheckedIOException;
import java.net.ConnectException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyContext;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Times and errors of retries, with each kind of consumer. */
class RetriesTest extends Rig {
    private static RuntimeException refused(int attempt) {
        return new UncheckedIOException(new ConnectException("attempt " + attempt + "\n失败"));
    }

    private void assertDead(String reason, int attempt) throws Exception {
        JsonObject letter = deadLetter();
        assertEquals("java.net.ConnectException: attempt " + attempt + " 失败", letter.get("error").getAsString());
        assertEquals("java.net.ConnectException", letter.getAsJsonObject("properties").get("METAQ_ERROR_KIND").getAsString());
        assertEquals(reason, letter.get("reason").getAsString());
    }

    /** No delay level of either client lies between the time that is asked for and the usual second. */
    @ParameterizedTest
    @ValueSource(strings = {"classic", "grpc"})
    void theErrorGoesWithTheRetryIntoTheDeadLetter(String kind) throws Exception {
        Client client = client(kind, 1);
        Sender sender = client.sender();
        Instant due = Instant.now().plusSeconds(6);
        AtomicInteger attempts = new AtomicInteger();
        CompletableFuture<String> retry = new CompletableFuture<>();
        client.listen(Processor.builder(name).reportWith(sender).build(), name, 1, (body, properties) -> {
            if (attempts.incrementAndGet() == 1) {
                throw Retry.at(due, refused(1));
            }
            retry.complete(Instant.now().plusMillis(2).isBefore(due) ? "early" : properties.get("METAQ_ERROR"));
            throw Retry.after(Duration.ofDays(1), refused(2));
        });
        sender.send(message("a").build()).get();
        assertEquals("java.net.ConnectException: attempt 1 失败", retry.get());
        assertDead("MAX_ATTEMPTS", 2);
    }

    @ParameterizedTest
    @ValueSource(strings = {"classic", "grpc"})
    void aListenerGivesUp(String kind) throws Exception {
        Client client = client(kind, 16);
        Sender sender = client.sender();
        client.listen(Processor.builder(name).reportWith(sender).build(), name, 16, (body, properties) -> {
            throw Retry.never(refused(1));
        });
        sender.send(message("a").build()).get();
        assertDead("GIVEN_UP", 1);
    }

    @Test
    void aFifoConsumer() throws Exception {
        Client client = client("grpc", 1);
        metaq.run("group", "update", name, "--orderly");
        Sender sender = client.sender();
        AtomicInteger attempts = new AtomicInteger();
        client.listen(Processor.builder(name).reportWith(sender).build(), name, 1, (body, properties) -> {
            throw refused(attempts.incrementAndGet());
        });
        sender.send(message("a").orderKey("k").build()).get();
        assertDead("GIVEN_UP", 2);
    }

    @Test
    void aSimpleConsumer() throws Exception {
        Client.OverGrpc client = (Client.OverGrpc) client("grpc", 1);
        Sender sender = client.sender();
        sender.send(message("a").build()).get();
        SimpleConsumer consumer = closing(client.provider.newSimpleConsumerBuilder().setClientConfiguration(client.configuration()).setConsumerGroup(name)
            .setAwaitDuration(Duration.ofSeconds(5)).setSubscriptionExpressions(Collections.singletonMap(name, new FilterExpression("*"))).build());
        Processor processor = Processor.builder(name).reportWith(sender).build();
        while (processor.failures() < 2) {
            for (MessageView message : consumer.receive(1, Duration.ofHours(1))) {
                assertFalse(Grpc.consume(processor, consumer, message, m -> {
                    throw Retry.after(Duration.ofMillis(5), refused(m.getDeliveryAttempt()));
                }));
            }
        }
        assertDead("MAX_ATTEMPTS", 2);
    }

    @Test
    void anOrderlyConsumer() throws Exception {
        Client.OverClassic client = (Client.OverClassic) client("classic", 1);
        client.sender().send(message("a").build()).get();
        DefaultMQPushConsumer consumer = client.consumer(name, name, 1);
        consumer.registerMessageListener(Classic.orderlyListener(Processor.builder(name).build(), (one, context) -> {
            throw Retry.after(Duration.ofMillis(10), refused(one.get(0).getReconsumeTimes() + 1));
        }));
        consumer.start();
        assertEquals("java.net.ConnectException: attempt 2 失败", deadLetter().get("error").getAsString());
    }

    /** The consumer has the default of endless retries. */
    @ParameterizedTest
    @CsvSource({"without the consumer,1", "without the consumer,3", "orderly,1", "orderly,3", "orderly batch,3", "batch,3"})
    void onlyTheMessageThatIsGivenUpBecomesADeadLetter(String wrapper, int batch) throws Exception {
        Client.OverClassic client = (Client.OverClassic) client("classic", 16);
        Sender sender = client.sender();
        for (String body : new String[] {"a", "b", "c"}) {
            sender.send(message(body).orderKey("k").build()).get();
        }
        DefaultMQPushConsumer consumer = client.consumer(name, name, -1);
        consumer.setConsumeMessageBatchMaxSize(batch);
        Processor processor = Processor.builder(name).reportWith(Classic.reporter(consumer)).build();
        Set<String> done = ConcurrentHashMap.newKeySet();
        MessageListenerOrderly listener = (messages, context) -> {
            if (messages.stream().anyMatch(message -> message.getBody()[0] == 'b')) {
                throw Retry.never(refused(1));
            }
            messages.forEach(message -> done.add(new String(message.getBody(), StandardCharsets.UTF_8)));
            return ConsumeOrderlyStatus.SUCCESS;
        };
        if ("batch".equals(wrapper)) {
            consumer.registerMessageListener(Classic.batchListener(processor, (messages, context) -> {
                listener.consumeMessage(messages, null);
                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            }));
        } else {
            consumer.registerMessageListener("orderly".equals(wrapper) ? Classic.orderlyListener(processor, consumer, listener)
                : "orderly batch".equals(wrapper) ? Classic.orderlyBatchListener(processor, consumer, listener) : Classic.orderlyListener(processor, listener));
        }
        consumer.start();
        await(() -> done.size() == 2);
        assertDead("GIVEN_UP", 1);
    }

    /** The test takes the place of the client, which returns after 30 seconds at most and counts an attempt. */
    @Test
    void anOrderedMessageWaitsLongerThanTheClientCan() {
        AtomicInteger calls = new AtomicInteger();
        MessageListenerOrderly listener = Classic.orderlyListener(Processor.builder(name).build(), (one, context) -> {
            throw Retry.after(Duration.ofHours(calls.incrementAndGet()));
        });
        MessageExt message = new MessageExt();
        for (int i = 0; i < 3; i++) {
            assertEquals(ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT,
                listener.consumeMessage(Collections.singletonList(message), new ConsumeOrderlyContext(new MessageQueue())));
            message.setReconsumeTimes(message.getReconsumeTimes() + 1);
        }
        assertEquals(1, calls.get());
        assertEquals(1, message.getReconsumeTimes());
    }

    @Test
    void aFailureInABatchRepeatsNoEarlierMessageAndBuriesNoLaterOne() throws Exception {
        Client.OverClassic client = (Client.OverClassic) client("classic", 5);
        Sender sender = client.sender();
        for (String body : new String[] {"a", "b", "c"}) {
            sender.send(message(body).orderKey("k").build()).get();
        }
        DefaultMQPushConsumer consumer = client.consumer(name, name, 5);
        consumer.setConsumeMessageBatchMaxSize(3);
        StringBuffer calls = new StringBuffer();
        consumer.registerMessageListener(Classic.listener(Processor.builder(name).reportWith(sender).build(), (one, context) -> {
            calls.append((char) one.get(0).getBody()[0]);
            if (one.get(0).getBody()[0] == 'b') {
                throw Retry.never(refused(1));
            }
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        }));
        consumer.start();
        await(() -> calls.length() == 3);
        assertEquals("abc", calls.toString());
        assertDead("GIVEN_UP", 1);
    }
}
