package io.metaq.grpc;

import io.metaq.Failure;
import io.metaq.Processor;
import java.lang.ref.SoftReference;
import java.lang.reflect.Field;
import java.util.Collections;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.MessageListener;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.java.message.MessageViewImpl;

/**
 * The wrapped listener of a push consumer.
 *
 * <p>In a FIFO group the client does not give a failed message back, so a report cannot set the time. The client delivers the same object again, which is
 * the only sign of such a group. The object's attempt number decides the pause and the dead letter, so this class applies a Retry by changing that number.
 */
final class PushListener implements MessageListener {
    /** The server takes a message away from its consumer after three hours. */
    private static final long MAX_WAIT_MILLIS = TimeUnit.HOURS.toMillis(2);

    private final Processor processor;
    private final MessageListener listener;
    private final Field attemptNumber;
    private final Map<MessageView, Attempt> failed = Collections.synchronizedMap(new WeakHashMap<>());

    PushListener(Processor processor, MessageListener listener) {
        this.processor = processor;
        this.listener = listener;
        try {
            attemptNumber = MessageViewImpl.class.getDeclaredField("deliveryAttempt");
        } catch (NoSuchFieldException e) {
            throw new IllegalStateException("this rocketmq-client-java has no field MessageViewImpl.deliveryAttempt: use a release from 5.0.7 to 5.2.0", e);
        }
        attemptNumber.setAccessible(true);
    }

    @Override
    public ConsumeResult consume(MessageView message) {
        GrpcDelivery delivery = new GrpcDelivery(message, listener);
        Attempt previous = failed.get(message);
        if (previous != null) {
            if (previous.givenUp) {
                Failure failure = previous.failure.get();
                if (failure != null) {
                    processor.report(delivery, failure); // the first report may have expired during the pause
                }
                setAttempt(message, Integer.MAX_VALUE);
                return ConsumeResult.FAILURE;
            }
            if (System.nanoTime() - previous.dueNanos < 0) {
                setAttempt(message, 1); // waits for the group's first pause, without using a thread or an attempt
                return ConsumeResult.FAILURE;
            }
            setAttempt(message, previous.number + 1);
            failed.remove(message);
        }
        Failure failure = processor.process(delivery);
        if (failure == null) {
            return ConsumeResult.SUCCESS;
        }
        Attempt attempt = new Attempt(message.getDeliveryAttempt(), failure);
        processor.report(delivery, failure);
        if (previous != null && attempt.givenUp) {
            setAttempt(message, Integer.MAX_VALUE);
        } else if (message instanceof MessageViewImpl) {
            failed.put(message, attempt);
        }
        return ConsumeResult.FAILURE;
    }

    private void setAttempt(MessageView message, int number) {
        try {
            attemptNumber.setInt(message, number);
        } catch (IllegalAccessException e) {
            throw new IllegalStateException(e);
        }
    }

    private static final class Attempt {
        private final int number;
        private final boolean givenUp;
        private final long dueNanos;
        private final SoftReference<Failure> failure; // an exception may refer to the message, which is the map's weak key

        Attempt(int number, Failure failure) {
            this.number = number;
            this.givenUp = failure.retryMillis() < 0;
            this.dueNanos = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(Math.min(failure.retryMillis(), MAX_WAIT_MILLIS));
            this.failure = new SoftReference<>(givenUp ? failure : null);
        }
    }
}
