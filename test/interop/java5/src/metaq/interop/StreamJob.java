package metaq.interop;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.PullResult;
import org.apache.rocketmq.client.consumer.PullStatus;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.remoting.exception.RemotingException;
import org.apache.rocketmq.remoting.protocol.RemotingSerializable;

/**
 * The stream job of test/cluster. It reads a topic twice, without subscribing: the group "flink" with the calls of Flink's connector, and the group
 * "spark" with those of Spark's. Now and then it commits the offsets of its last checkpoint.
 * Arguments: topic, start time in ms, and optionally a checkpoint to restore. Commands: "offsets", and "checkpoint FILE".
 */
@SuppressWarnings("deprecation") // Spark's connector uses DefaultMQPullConsumer
public final class StreamJob {
    private static final String FLINK = "flink";
    private static final String SPARK = "spark";
    private static final long ROUND_NANOS = 100_000_000;
    private static final int ROUNDS_PER_COMMIT = 5;

    /** Milliseconds between route polls and between heartbeats; by default each change of leaders would take up to 30 s. */
    private static final int QUICK = 500;

    /** What a group has read of a queue. A checkpoint is a list of these, in JSON. */
    public static final class Split {
        public String group;
        public String shard;
        public int queue;
        public long next;
        public List<String> state = new ArrayList<>(); // all bodies, so that a gap or a repeat shows

        void add(MessageExt message) {
            state.add(new String(message.getBody(), StandardCharsets.UTF_8));
            next = message.getQueueOffset() + 1;
        }
    }

    private final String topic;
    private final long start;
    private final Map<String, Map<MessageQueue, Split>> splits = Map.of(FLINK, new HashMap<>(), SPARK, new HashMap<>());
    private final Map<String, Map<MessageQueue, Long>> checkpointed = Map.of(FLINK, new HashMap<>(), SPARK, new HashMap<>());

    // As in Spark, the client that plans and commits is not the one that pulls.
    private final DefaultMQPullConsumer driver = puller();
    private final DefaultMQPullConsumer executor = puller();
    private DefaultLitePullConsumer reader;
    private Set<MessageQueue> assigned = Set.of();

    private StreamJob(String topic, long start) throws MQClientException {
        this.topic = topic;
        this.start = start;
    }

    public static void main(String[] args) throws Exception {
        PrintStream answers = System.out;
        System.setOut(System.err); // the client may log there
        Thread.currentThread().setUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            System.exit(1); // the client's threads would keep the process alive
        });
        StreamJob job = new StreamJob(args[0], Long.parseLong(args[1]));
        if (args.length > 2) {
            job.restore(Path.of(args[2]));
        }
        answers.println("ready");
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (int round = 0; ; round++) {
            try {
                job.discover();
                job.poll();
                job.pull();
                if (round % ROUNDS_PER_COMMIT == 0) {
                    job.commit();
                }
            } catch (MQClientException | MQBrokerException | RemotingException | IllegalStateException e) {
                System.err.println(e + ": " + e.getCause()); // a node is down; the next round goes on from the same offsets
            }
            if (commands.ready()) {
                String[] words = commands.readLine().split(" ", 2);
                answers.println(words[0].equals("offsets") ? job.offsets() : job.checkpoint(Path.of(words[1])));
            }
            LockSupport.parkNanos(ROUND_NANOS);
        }
    }

    private static DefaultMQPullConsumer puller() throws MQClientException {
        DefaultMQPullConsumer consumer = new DefaultMQPullConsumer(SPARK, Login.HOOK);
        consumer.setPollNameServerInterval(QUICK);
        consumer.setHeartbeatBrokerInterval(QUICK);
        consumer.start();
        return consumer;
    }

    /** A queue that no checkpoint has begins at the start time. */
    private void discover() throws MQClientException {
        for (MessageQueue queue : driver.fetchSubscribeMessageQueues(topic)) {
            for (String group : splits.keySet()) {
                if (!splits.get(group).containsKey(queue)) {
                    Split split = new Split();
                    split.group = group;
                    split.shard = queue.getBrokerName();
                    split.queue = queue.getQueueId();
                    split.next = driver.searchOffset(queue, start);
                    splits.get(group).put(queue, split);
                }
            }
        }
    }

    /** A seek races with the pulls of a running consumer, inside of the client. So new queues get a new consumer, which starts paused. */
    private void assign(Map<MessageQueue, Split> queues) throws MQClientException {
        if (reader != null) {
            reader.shutdown();
        }
        reader = new DefaultLitePullConsumer(FLINK, Login.HOOK);
        reader.setAutoCommit(false);
        reader.setPollNameServerInterval(QUICK);
        reader.setHeartbeatBrokerInterval(QUICK);
        reader.assign(queues.keySet());
        reader.pause(queues.keySet());
        reader.start();
        for (MessageQueue queue : queues.keySet()) {
            reader.seek(queue, queues.get(queue).next);
        }
        reader.resume(queues.keySet());
        assigned = Set.copyOf(queues.keySet());
    }

    private void poll() throws MQClientException {
        Map<MessageQueue, Split> queues = splits.get(FLINK);
        if (!assigned.equals(queues.keySet())) {
            assign(queues);
        }
        for (List<MessageExt> messages; !(messages = reader.poll(0)).isEmpty(); ) {
            messages.forEach(m -> queues.get(new MessageQueue(topic, m.getBrokerName(), m.getQueueId())).add(m));
        }
    }

    /** One micro-batch: each queue up to where it ends now. */
    private void pull() throws MQClientException, MQBrokerException, RemotingException, InterruptedException {
        for (MessageQueue queue : splits.get(SPARK).keySet()) {
            Split split = splits.get(SPARK).get(queue);
            for (long end = driver.maxOffset(queue); split.next < end; ) {
                PullResult pulled = executor.pull(queue, "*", split.next, (int) Math.min(end - split.next, 32));
                if (pulled.getPullStatus() != PullStatus.FOUND) {
                    throw new MQClientException(queue + " ends at " + end + ", but a pull at " + split.next + " gets " + pulled, null);
                }
                pulled.getMsgFoundList().forEach(split::add);
            }
        }
    }

    private void commit() throws MQClientException {
        reader.commit(checkpointed.get(FLINK), true);
        for (MessageQueue queue : checkpointed.get(SPARK).keySet()) {
            driver.updateConsumeOffset(queue, checkpointed.get(SPARK).get(queue));
        }
        driver.getDefaultMQPullConsumerImpl().getOffsetStore().persistAll(checkpointed.get(SPARK).keySet());
    }

    private List<Split> all() {
        return splits.values().stream().flatMap(queues -> queues.values().stream()).toList();
    }

    /** A checkpoint without the state. */
    private String offsets() {
        return RemotingSerializable.toJson(all().stream().map(s -> Map.of("group", s.group, "shard", s.shard, "queue", s.queue, "next", s.next)).toList(), false);
    }

    private String checkpoint(Path file) throws Exception {
        Files.writeString(file, RemotingSerializable.toJson(all(), false));
        noteCheckpoint();
        return "ok";
    }

    private void restore(Path file) throws Exception {
        for (Split split : RemotingSerializable.fromJson(Files.readString(file), Split[].class)) {
            splits.get(split.group).put(new MessageQueue(topic, split.shard, split.queue), split);
        }
        noteCheckpoint();
    }

    private void noteCheckpoint() {
        splits.forEach((group, queues) -> queues.forEach((queue, split) -> checkpointed.get(group).put(queue, split.next)));
    }
}
