package io.metaq.classic;

import io.metaq.OutgoingMessage;
import io.metaq.Processor;
import io.metaq.Sender;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.jspecify.annotations.Nullable;

/** Adapters for org.apache.rocketmq:rocketmq-client, 4.9.8 or newer. */
public final class Classic {
    /** The properties that describe one delivery of a message, and are wrong on a copy. */
    private static final List<String> OF_DELIVERY = Arrays.asList("UNIQ_KEY", "RETRY_TOPIC", "ORIGIN_MESSAGE_ID", "ORIGIN_GROUP", "RECONSUME_TIME",
        "MAX_RECONSUME_TIMES", "LAST_ATTEMPT", "METAQ_ERROR", "METAQ_ERROR_KIND", "POP_CK", "1ST_POP_TIME", "CONSUME_START_TIME", "MIN_OFFSET", "MAX_OFFSET",
        "REAL_TOPIC", "REAL_QID", "TRAN_MSG", "PGROUP");

    private Classic() {
    }

    /** The application starts the producer, and shuts it down. */
    public static Sender sender(DefaultMQProducer producer) {
        ClientVersion.check();
        return new ClassicSender(producer);
    }

    /** For {@link Processor.Builder#reportWith}: sends with the connections and the access key of a consumer, once the consumer has started. */
    public static Sender reporter(DefaultMQPushConsumer consumer) {
        return new Sender() {
            @Override
            public CompletableFuture<Void> send(OutgoingMessage message) {
                return inner().send(message);
            }

            @Override
            public CompletableFuture<Void> report(String retryTopic, @Nullable String shard, Map<String, String> properties) {
                return inner().report(retryTopic, shard, properties);
            }

            @SuppressWarnings("deprecation") // the only way to the producer with which the consumer sends messages back
            private Sender inner() {
                return new ClassicSender(consumer.getDefaultMQPushConsumerImpl().getmQClientFactory().getDefaultMQProducer());
            }
        };
    }

    /** Converts a message of the client, for an outbox. The copy of a received message gets a new ID, so that it is no duplicate of the original. */
    public static OutgoingMessage.Builder outgoing(Message message) {
        OutgoingMessage.Builder outgoing = OutgoingMessage.builder(message.getTopic(), message.getBody()).flag(message.getFlag());
        if (message.getProperties() != null) {
            message.getProperties().forEach((name, value) -> {
                boolean ofDelivery = message instanceof MessageExt && OF_DELIVERY.contains(name);
                if (value != null && !value.isEmpty() && !ofDelivery) { // the client sends no empty values
                    copy(name, value, outgoing);
                }
            });
        }
        return outgoing.delayLevel(Math.max(message.getDelayTimeLevel(), 0)); // a dead letter has -1
    }

    private static void copy(String name, String value, OutgoingMessage.Builder to) {
        switch (name) {
            case "UNIQ_KEY":
                to.id(value);
                break;
            case "TAGS":
                to.tag(value);
                break;
            case "KEYS":
                Arrays.stream(value.split(" ")).filter(key -> !key.isEmpty()).forEach(to::key);
                break;
            case "__SHARDINGKEY":
                to.orderKey(value);
                break;
            case "TIMER_DELAY_SEC":
                to.delay(Duration.ofSeconds(Long.parseLong(value)));
                break;
            case "TIMER_DELAY_MS":
                to.delay(Duration.ofMillis(Long.parseLong(value)));
                break;
            case "TIMER_DELIVER_MS":
                to.deliverAt(Instant.ofEpochMilli(Long.parseLong(value)));
                break;
            case "DELAY":
            case "WAIT":
                break;
            default:
                to.property(name, value);
        }
    }

    /** Wraps a listener, which then gets one message at a time. After a failure the rest of a batch comes again too. */
    public static MessageListenerConcurrently listener(Processor processor, MessageListenerConcurrently listener) {
        return new ConcurrentListener(processor, listener, false);
    }

    /** Wraps a listener, which then gets its batches less the duplicates. After {@code Retry.never}, it gets the messages of that batch one by one. */
    public static MessageListenerConcurrently batchListener(Processor processor, MessageListenerConcurrently listener) {
        return new ConcurrentListener(processor, listener, true);
    }

    /** Like the form with the consumer, but the dead letter of {@code Retry.never} shows a wrong number of attempts. */
    public static MessageListenerOrderly orderlyListener(Processor processor, MessageListenerOrderly listener) {
        return new OrderlyListener(processor, null, listener, false);
    }

    /** Wraps a consumer's listener of ordered queues, which then gets one message at a time. */
    public static MessageListenerOrderly orderlyListener(Processor processor, DefaultMQPushConsumer consumer, MessageListenerOrderly listener) {
        return new OrderlyListener(processor, consumer, listener, false);
    }

    /** Wraps a consumer's listener of ordered queues, which then gets batches as with {@link #batchListener}. */
    public static MessageListenerOrderly orderlyBatchListener(Processor processor, DefaultMQPushConsumer consumer, MessageListenerOrderly listener) {
        return new OrderlyListener(processor, consumer, listener, true);
    }
}
