package metaq.interop;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.PullResult;
import org.apache.rocketmq.client.consumer.PullStatus;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageQueue;

/** What attributes of topics do, which mqadmin sets. */
final class Attributes {
    private static final Duration LIMIT = Duration.ofSeconds(150);

    private Attributes() {}

    static void register(Suite suite) {
        suite.add("attributes", Attributes::refusals);
        suite.add("priority", Attributes::priority);
        suite.add("compaction", Suite.Kind.RESTARTS, LIMIT, Attributes::compaction);
        suite.add("topic-retention", Suite.Kind.RESTARTS, LIMIT, Attributes::retention);
    }

    private static String make(Rig rig, Admin.Place place, int queues, String attributes) throws Exception {
        String topic = rig.unique("t");
        String n = String.valueOf(queues);
        Commands.run(rig, "updateTopic", "-b", place.address(), "-t", topic, "-r", n, "-w", n, "-a", attributes);
        rig.awaitQueues(place.producer(), topic, queues);
        return topic;
    }

    private static void refusals(Rig rig) throws Exception {
        Admin.Place place = Admin.Place.of(rig, 1);
        String topic = make(rig, place, 1, "+message.type=FIFO");
        Check.contains(Commands.run(rig, "topicRoute", "-t", topic), place.broker());
        refused(rig, place, topic, 1, "there are cleanup.policy, ", "+colour=red");
        refused(rig, place, topic, 1, "it is one of NORMAL, FIFO, ", "+message.type=SOMETHING");
        refused(rig, place, topic, 1, "attempt to delete a nonexistent key: retention.time", "+message.type=NORMAL,-retention.time");
        refused(rig, place, topic, 29, "it is a duration of at least 1s, like 24h", "+retention.time=long");
        refused(rig, place, topic, 29, "mixed-message-types", "+message.type=MIXED");
    }

    /** mqadmin takes a value that begins with a minus for an option, and ends the process. */
    private static void refused(Rig rig, Admin.Place place, String topic, int code, String words, String attributes) {
        Commands.refused(rig, code, words, "updateTopic", "-b", place.address(), "-t", topic, "-a", attributes);
    }

    /** The priority is the queue, whatever the client chose. */
    private static void priority(Rig rig) throws Exception {
        Admin.Place place = Admin.Place.of(rig, 1);
        String topic = make(rig, place, 4, "+message.type=PRIORITY");
        DefaultMQProducer producer = place.producer();
        MessageQueue any = rig.awaitQueues(producer, topic, 4).get(1);
        for (int i = 0; i < 40; i++) {
            Message m = Sending.text(topic, "TagA", "m" + i);
            m.setPriority(i % 8); // of four queues, the last is for 3 and more
            Check.equal(Math.min(i % 8, 3), producer.send(m, any).getMessageQueue().getQueueId(), "queue");
        }
        long[] want = {5, 5, 5, 25};
        for (MessageQueue queue : rig.awaitQueues(producer, topic, 4)) {
            Check.equal(want[queue.getQueueId()], producer.maxOffset(queue), "messages in queue " + queue.getQueueId());
        }
        Inbox inbox = new Inbox();
        rig.collector(rig.unique("cg"), topic, inbox);
        rig.until(Rig.SOON, "40 messages", () -> inbox.texts().size() == 40);
        Check.equal(0, inbox.repeats(), "messages that came twice");
    }

    /** The newest message of each key stays, at its offset, also over a restart. */
    private static void compaction(Rig rig) throws Exception {
        Admin.Place place = Admin.Place.of(rig, 1);
        String topic = make(rig, place, 1, "+cleanup.policy=COMPACTION");
        DefaultMQProducer producer = place.producer();
        MessageQueue queue = rig.awaitQueues(producer, topic, 1).get(0);
        Check.contains(Check.fails(MQBrokerException.class, "a message without a key",
            () -> producer.send(new Message(topic, new byte[] {1}), queue)).getErrorMessage(), "KEYS");
        for (int i = 0; i < 100; i++) {
            Message m = Sending.text(topic, "TagA", "m" + i);
            m.setKeys("key" + i % 7);
            producer.send(m, queue);
        }
        List<Long> want = List.of(93L, 94L, 95L, 96L, 97L, 98L, 99L);
        Commands.run(rig, "updateBrokerConfig", "-b", place.address(), "-k", "compactionScheduleInternal", "-v", "1000");
        try {
            DefaultMQPullConsumer reader = rig.puller(rig.unique("cg"));
            rig.until(Rig.SOON, "that old values are gone", () -> offsets(reader, queue).equals(want));
        } finally {
            Commands.run(rig, "updateBrokerConfig", "-b", place.address(), "-k", "compactionScheduleInternal", "-v", "900000");
        }
        rig.restart("kill");
        DefaultMQPullConsumer reader = rig.puller(rig.unique("cg"));
        rig.until(Rig.SOON, "the same after the restart", () -> offsets(reader, queue).equals(want));
    }

    private static List<Long> offsets(DefaultMQPullConsumer reader, MessageQueue queue) throws Exception {
        List<Long> found = new ArrayList<>();
        for (long next = 0; next < 100;) {
            PullResult r = reader.pull(queue, "*", next, 32);
            if (r.getPullStatus() == PullStatus.FOUND) {
                r.getMsgFoundList().forEach(m -> found.add(m.getQueueOffset()));
            }
            next = r.getNextBeginOffset();
        }
        return found;
    }

    /** A topic gives its messages up before the log does; a group that was behind goes on at the first one that is left. */
    private static void retention(Rig rig) throws Exception {
        Admin.Place place = Admin.Place.of(rig, 1);
        String topic = make(rig, place, 1, "+retention.time=30m,+retention.unconsumed=delete");
        DefaultMQProducer producer = place.producer();
        MessageQueue queue = rig.awaitQueues(producer, topic, 1).get(0);
        for (int i = 0; i < 100; i++) {
            producer.send(Sending.text(topic, "TagA", "m" + i), queue);
        }
        String group = rig.unique("cg");
        DefaultMQPullConsumer late = rig.puller(group);
        Check.equal(32, late.pull(queue, "*", 0, 32).getMsgFoundList().size(), "messages of the first pull");
        Positions.commit(rig, late, queue, 32);
        Commands.run(rig, "updateTopic", "-b", place.address(), "-t", topic, "-r", "1", "-w", "1", "-a", "+retention.time=1s");
        rig.until(Rig.SOON, "that all are given up", () -> producer.minOffset(queue) == 100);
        String[] lost = Commands.row(Commands.run(rig, "brokerStatus", "-b", place.address()), "overtakenMessages");
        Check.that(Long.parseLong(lost[lost.length - 1]) >= 68, "messages lost: %s", List.of(lost));

        rig.restart("kill");
        DefaultMQProducer fresh = rig.producer(p -> p.setSendMsgTimeout(5000));
        MessageQueue again = rig.awaitQueues(fresh, topic, 1).get(0);
        Check.equal(100L, fresh.minOffset(again), "smallest offset after the restart");
        Commands.run(rig, "updateTopic", "-b", place.address(), "-t", topic, "-r", "1", "-w", "1", "-a", "+message.type=NORMAL,-retention.time");
        for (int i = 0; i < 7; i++) {
            Check.equal(100L + i, fresh.send(Sending.text(topic, "TagA", "n" + i), again).getQueueOffset(), "offset");
        }
        DefaultMQPullConsumer back = rig.puller(group);
        PullResult moved = back.pull(again, "*", back.fetchConsumeOffset(again, true), 32);
        Check.equal(PullStatus.OFFSET_ILLEGAL, moved.getPullStatus(), "status of what is gone");
        Check.equal(100L, moved.getNextBeginOffset(), "where to go on");
        Check.equal(7, back.pull(again, "*", 100, 32).getMsgFoundList().size(), "messages that are left");
    }
}
