package metaq.matrix;

import io.metaq.junit.MetaQExtension;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.PullResult;
import org.apache.rocketmq.client.consumer.PullStatus;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.common.message.MessageQueue;

/** Reads what the outboxes have sent. The topic has no deduplication, so a second copy shows. */
final class Inbox implements AutoCloseable {
    private final DefaultMQPullConsumer consumer = new DefaultMQPullConsumer("inbox");
    private final MessageQueue queue;
    private long offset;

    Inbox(MetaQExtension server) throws MQClientException {
        server.run("topic", "create", "out", "--queues", "1");
        consumer.setNamesrvAddr(server.address());
        consumer.start();
        queue = consumer.fetchSubscribeMessageQueues("out").iterator().next();
    }

    /** The bodies that were stored since the last call. */
    List<String> read() throws Exception {
        List<String> bodies = new ArrayList<>();
        while (true) {
            PullResult result = consumer.pull(queue, "*", offset, 1000, App.PATIENCE_MILLIS);
            if (result.getPullStatus() != PullStatus.FOUND) {
                return bodies;
            }
            result.getMsgFoundList().forEach(message -> bodies.add(new String(message.getBody(), StandardCharsets.UTF_8)));
            offset = result.getNextBeginOffset();
        }
    }

    @Override
    public void close() {
        consumer.shutdown();
    }
}
