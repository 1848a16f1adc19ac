package io.metaq.classic;

import io.metaq.DelayLevels;
import io.metaq.Failure;
import io.metaq.Processor;
import java.util.List;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyContext;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.common.message.MessageExt;

/** A concurrent listener with a processor around it. */
final class ConcurrentListener implements MessageListenerConcurrently {
    /** The levels of a consumer that pops begin with the third of the server, and count from 0. */
    private static final int POP_LEVEL_OFFSET = 3;

    private final Processor processor;
    private final MessageListenerConcurrently listener;
    private final boolean wholeBatches;

    ConcurrentListener(Processor processor, MessageListenerConcurrently listener, boolean wholeBatches) {
        ClientVersion.check();
        this.processor = processor;
        this.listener = listener;
        this.wholeBatches = wholeBatches;
    }

    @Override
    public ConsumeConcurrentlyStatus consumeMessage(List<MessageExt> messages, ConsumeConcurrentlyContext context) {
        return consume(messages, context, wholeBatches ? messages.size() : 1);
    }

    private ConsumeConcurrentlyStatus consume(List<MessageExt> messages, ConsumeConcurrentlyContext context, int size) {
        for (int start = 0; start < messages.size(); start += size) {
            ConsumeConcurrentlyContext own = new ConsumeConcurrentlyContext(context.getMessageQueue());
            ClassicBatch batch = new ClassicBatch(messages.subList(start, start + size), context.getMessageQueue(), part ->
                listener.consumeMessage(part, own) != ConsumeConcurrentlyStatus.CONSUME_SUCCESS ? 0
                    : Math.max(Math.min(own.getAckIndex(), part.size() - 1) + 1, 0));
            Failure failure = batch.process(processor);
            if (failure == null) {
                continue;
            }
            if (failure.retryMillis() < 0 && failure.indexes().size() > 1) {
                return consume(messages, context, 1); // to find the message that Retry.never means
            }
            batch.report(processor, failure);
            int first = start + failure.indexes().get(0);
            int level = failure.retryMillis() == 0 ? own.getDelayLevelWhenNextConsume() : levelOf(failure, messages.get(first));
            // The level counts for the rest of the batch too, which must not become dead letters.
            context.setDelayLevelWhenNextConsume(first + failure.indexes().size() == messages.size() ? level : Math.max(level, 0));
            context.setAckIndex(first - 1);
            return first == 0 ? ConsumeConcurrentlyStatus.RECONSUME_LATER : ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        }
        return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    }

    /** The level that applies if the server has no report. */
    private static int levelOf(Failure failure, MessageExt message) {
        boolean popped = message.getProperty("POP_CK") != null;
        if (failure.retryMillis() < 0) {
            return popped ? 0 : -1;
        }
        int level = DelayLevels.atLeast(failure.retryMillis());
        return popped ? Math.max(level - POP_LEVEL_OFFSET, 1) : level;
    }
}
