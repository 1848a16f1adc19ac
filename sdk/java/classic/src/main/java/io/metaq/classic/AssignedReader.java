package io.metaq.classic;

import io.metaq.MetaQException;
import io.metaq.jdbc.Offsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;

/**
 * Reads assigned queues with their offsets in the application's database, so that each message has its effect there once and in order.
 * One thread uses it.
 */
public final class AssignedReader {
    private final DefaultLitePullConsumer consumer;
    private final Offsets offsets;
    private List<MessageExt> uncommitted = Collections.emptyList();

    /**
     * Assigns queues to a started consumer. A queue without an offset in the database begins where the consumer's group is.
     *
     * @param consumer its automatic commits are turned off; the caller shuts it down
     * @throws IllegalStateException if rocketmq-client is older than 4.9.8
     */
    public AssignedReader(DefaultLitePullConsumer consumer, Offsets offsets, Collection<MessageQueue> queues) {
        ClientVersion.check();
        this.consumer = consumer;
        this.offsets = offsets;
        consumer.setAutoCommit(false); // so the server's offsets, which show the lag, are never ahead of the database
        Map<MessageQueue, Long> next = new HashMap<>();
        for (MessageQueue queue : queues) {
            long offset = offsets.next(queue.getTopic(), queue.getBrokerName(), queue.getQueueId());
            if (offset >= 0) {
                next.put(new MessageQueue(consumer.withNamespace(queue.getTopic()), queue.getBrokerName(), queue.getQueueId()), offset);
            }
        }
        next.forEach((queue, offset) -> consumer.getOffsetStore().updateOffset(queue, offset, false));
        consumer.assign(queues);
    }

    /**
     * Waits for messages of one queue, and gives the new ones to the handler in a transaction. After an exception, the next call has the same ones.
     *
     * @return how many messages the handler has got
     * @throws SQLException if the handler or the transaction fails
     */
    public int poll(Duration wait, Handler handler) throws SQLException {
        if (uncommitted.isEmpty()) {
            uncommitted = consumer.poll(wait.toMillis());
        }
        if (uncommitted.isEmpty()) {
            return 0;
        }
        List<MessageExt> fresh = new ArrayList<>();
        MessageExt last = uncommitted.get(uncommitted.size() - 1);
        offsets.database().transaction(connection -> {
            long before = offsets.advance(connection, last.getTopic(), last.getBrokerName(), last.getQueueId(), last.getQueueOffset() + 1);
            uncommitted.stream().filter(message -> message.getQueueOffset() >= before).forEach(fresh::add);
            if (!fresh.isEmpty()) {
                handler.handle(connection, Collections.unmodifiableList(fresh));
                // After an error that the handler has caught, PostgreSQL refuses this call, and MySQL may have rolled the offset back.
                if (offsets.advance(connection, last.getTopic(), last.getBrokerName(), last.getQueueId(), 0) <= last.getQueueOffset()) {
                    throw new MetaQException("the database has rolled back the transaction after an error that the handler has caught: let the error through");
                }
            }
        });
        uncommitted = Collections.emptyList();
        consumer.commitSync();
        return fresh.size();
    }

    /** Makes the changes for some messages. */
    public interface Handler {
        /**
         * Processes messages in the transaction that advances their offset. An exception rolls back both.
         *
         * @param connection belongs to the transaction; do not commit, roll back or close it
         * @param messages at least one, all of one queue and in its order
         * @throws SQLException if a statement fails
         */
        void handle(Connection connection, List<MessageExt> messages) throws SQLException;
    }
}
