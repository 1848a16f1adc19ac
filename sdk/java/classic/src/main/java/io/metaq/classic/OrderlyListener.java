package io.metaq.classic;

import io.metaq.Failure;
import io.metaq.Processor;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyContext;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.exception.RemotingException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** An ordered listener with a processor around it. After a failure, the client delivers the same objects again. */
final class OrderlyListener implements MessageListenerOrderly {
    private static final Logger LOG = LoggerFactory.getLogger(OrderlyListener.class);

    private final Processor processor;
    private final @Nullable DefaultMQPushConsumer consumer;
    private final MessageListenerOrderly listener;
    private final boolean wholeBatches;
    private final Map<MessageExt, Long> dueNanos = Collections.synchronizedMap(new WeakHashMap<>());
    private final Set<MessageExt> deadLetters = Collections.newSetFromMap(Collections.synchronizedMap(new WeakHashMap<>()));

    OrderlyListener(Processor processor, @Nullable DefaultMQPushConsumer consumer, MessageListenerOrderly listener, boolean wholeBatches) {
        ClientVersion.check();
        this.processor = processor;
        this.consumer = consumer;
        this.listener = listener;
        this.wholeBatches = wholeBatches;
    }

    @Override
    public ConsumeOrderlyStatus consumeMessage(List<MessageExt> messages, ConsumeOrderlyContext context) {
        List<MessageExt> open = new ArrayList<>(messages);
        open.removeIf(message -> deadLetters.contains(message) && message.getReconsumeTimes() >= 0); // see makeDeadLetter
        for (MessageExt message : open) {
            Long due = dueNanos.get(message);
            long left = due == null ? 0 : TimeUnit.NANOSECONDS.toMillis(due - System.nanoTime());
            if (left > 0) { // the client suspends a queue for 30 seconds at most, and counts each time as an attempt
                messages.forEach(waiting -> waiting.setReconsumeTimes(waiting.getReconsumeTimes() - 1));
                context.setSuspendCurrentQueueTimeMillis(left);
                return ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT;
            }
        }
        return consume(open, context, wholeBatches ? open.size() : 1);
    }

    private ConsumeOrderlyStatus consume(List<MessageExt> messages, ConsumeOrderlyContext context, int size) {
        AtomicReference<ConsumeOrderlyStatus> status = new AtomicReference<>(ConsumeOrderlyStatus.SUCCESS);
        for (int start = 0; start < messages.size(); start += size) {
            ClassicBatch batch = new ClassicBatch(messages.subList(start, start + size), context.getMessageQueue(), part -> {
                status.set(listener.consumeMessage(part, context));
                return isSuccess(status.get(), context) ? part.size() : 0;
            });
            Failure failure = batch.process(processor);
            if (failure == null) {
                continue;
            }
            if (failure.retryMillis() < 0 && size > 1) {
                return consume(messages, context, 1); // to find the message that Retry.never means
            }
            MessageExt failed = messages.get(start + failure.indexes().get(0));
            if (failure.retryMillis() < 0) {
                batch.report(processor, failure);
                if (makeDeadLetter(failed, context)) {
                    continue;
                }
            } else if (failure.retryMillis() > 0) {
                dueNanos.put(failed, System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(failure.retryMillis()));
                context.setSuspendCurrentQueueTimeMillis(failure.retryMillis());
            }
            return isRollback(status.get(), context) ? Objects.requireNonNull(status.get()) : ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT;
        }
        return Objects.requireNonNull(status.get());
    }

    /** The result says whether the server has the dead letter. */
    @SuppressWarnings("deprecation") // the client has no other public method for it
    private boolean makeDeadLetter(MessageExt message, ConsumeOrderlyContext context) {
        if (consumer == null) {
            // The client gives a message up that has reached its limit. If that fails, the client adds 1, and the count becomes negative.
            message.setReconsumeTimes(Integer.MAX_VALUE);
            deadLetters.add(message);
            return false;
        }
        try {
            consumer.sendMessageBack(message, -1, context.getMessageQueue().getBrokerName());
            return deadLetters.add(message);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (MQClientException | MQBrokerException | RemotingException e) {
            LOG.warn("message {} of group {} comes again, because the server has not taken its dead letter", message.getMsgId(), processor.group(), e);
        }
        return false;
    }

    private boolean isSuccess(@Nullable ConsumeOrderlyStatus status, ConsumeOrderlyContext context) {
        if (!context.isAutoCommit() && !wholeBatches) {
            context.setAutoCommit(true);
            throw new IllegalStateException("a wrapped listener cannot commit by hand: leave setAutoCommit on, or use Classic.orderlyBatchListener");
        }
        return status != null && status != ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT && !isRollback(status, context);
    }

    @SuppressWarnings("deprecation") // listeners that commit by hand still return it
    private static boolean isRollback(@Nullable ConsumeOrderlyStatus status, ConsumeOrderlyContext context) {
        return status == ConsumeOrderlyStatus.ROLLBACK && !context.isAutoCommit();
    }
}
