package io.metaq.grpc;

import io.metaq.DelayLevels;
import io.metaq.Failure;
import io.metaq.InvalidMessageException;
import io.metaq.OutgoingMessage;
import io.metaq.Processor;
import io.metaq.Sender;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.consumer.MessageListener;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.Message;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;

/** Adapters for org.apache.rocketmq:rocketmq-client-java, 5.0.7 or newer. */
public final class Grpc {
    private Grpc() {
    }

    /**
     * Wraps a producer, for an outbox and for the reports of a {@link Processor}.
     *
     * @param producer that the application closes, after the outbox
     */
    public static Sender sender(Producer producer) {
        return new GrpcSender(producer);
    }

    /**
     * Converts a message of the client, for an outbox. Its message group becomes the order key.
     *
     * @throws InvalidMessageException if the message has a lite topic or a priority
     */
    public static OutgoingMessage.Builder outgoing(Message message) {
        for (String getter : new String[] {"getLiteTopic", "getPriority"}) {
            if (has(message, getter)) {
                throw new InvalidMessageException("an outbox keeps neither lite topics nor priorities: send this message with the producer");
            }
        }
        OutgoingMessage.Builder outgoing = OutgoingMessage.builder(message.getTopic(), GrpcDelivery.bytes(message.getBody()));
        message.getProperties().forEach(outgoing::property);
        message.getKeys().forEach(outgoing::key);
        message.getTag().ifPresent(outgoing::tag);
        message.getMessageGroup().ifPresent(outgoing::orderKey);
        message.getDeliveryTimestamp().map(Instant::ofEpochMilli).ifPresent(outgoing::deliverAt);
        return outgoing;
    }

    private static boolean has(Message message, String getter) {
        try {
            return ((Optional<?>) Message.class.getMethod(getter).invoke(message)).isPresent();
        } catch (ReflectiveOperationException e) {
            return false; // the client is older than that field
        }
    }

    /**
     * Wraps the listener of a push consumer. In a FIFO group the client retries by itself, so {@link io.metaq.Retry} can lengthen the group's usual pause,
     * up to two hours, but cannot shorten it.
     *
     * @throws IllegalStateException if the client's release is not supported
     */
    public static MessageListener listener(Processor processor, MessageListener listener) {
        return new PushListener(processor, listener);
    }

    /**
     * Gives a message of a simple consumer to a listener. Then it acknowledges the message, or has it come again.
     *
     * @return whether it was acknowledged
     * @throws ClientException if the server has not taken the result; the message then comes again after its invisible time
     */
    public static boolean consume(Processor processor, SimpleConsumer consumer, MessageView message, MessageListener listener) throws ClientException {
        GrpcDelivery delivery = new GrpcDelivery(message, listener);
        Failure failure = processor.process(delivery);
        if (failure == null) {
            consumer.ack(message);
            return true;
        }
        processor.report(delivery, failure);
        // The report has the exact time. This one applies without it, and is within the protocol's limit.
        int level = failure.retryMillis() > 0 ? DelayLevels.atLeast(failure.retryMillis()) : message.getDeliveryAttempt() + 2;
        consumer.changeInvisibleDuration(message, Duration.ofMillis(DelayLevels.millis(level)));
        return false;
    }
}
