package metaq.interop;

import java.util.ArrayList;
import java.util.List;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.impl.consumer.ProcessQueue;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.MessageQueue;

/** Where a group could skip messages although every request succeeds: offsets that go back or are gone, and members that differ. */
final class Skips {
    private Skips() {}

    static void register(Suite suite) {
        suite.add("seek-restart", Skips::seekAndRestart);
        suite.add("start-empty", Skips::startEmpty);
        suite.add("start-expired", Skips::startExpired);
        suite.add("rolling-tags", Skips::rollingTags);
        suite.add("unsubscribe-one", Skips::unsubscribeOne);
    }

    /** One consumer reads all, the next goes back and stops halfway, the third goes on there. */
    private static void seekAndRestart(Rig rig) throws Exception {
        DefaultMQProducer producer = rig.producer();
        String topic = rig.topic(producer, 1);
        String group = rig.unique("cg");
        MessageQueue queue = rig.awaitQueues(producer, topic, 1).get(0);
        List<String> texts = Sending.sendAll(producer, topic, "m", 30);
        Raw raw = new Raw(rig);
        for (int count : new int[] {30, 15}) {
            DefaultMQPullConsumer consumer = rig.puller(group);
            consumer.maxOffset(queue); // from here on it knows the broker, and sends it heartbeats
            rig.until(Rig.SOON, "the member", () -> raw.members(producer, group, queue).contains(consumer.buildMQClientId()));
            long next = consumer.pull(queue, "*", 0, count).getNextBeginOffset();
            consumer.getOffsetStore().updateConsumeOffsetToBroker(queue, next, false);
            Check.equal((long) count, raw.committed(producer, group, queue), "committed offset");
            consumer.shutdown();
        }
        Inbox inbox = new Inbox();
        rig.collector(group, topic, inbox);
        inbox.awaitTexts(texts.subList(15, 30), Rig.SOON);
        Check.equal(15, inbox.distinct(), "messages after the restart");
    }

    private static void startEmpty(Rig rig) throws Exception {
        DefaultMQProducer producer = rig.producer();
        MessageQueue queue = rig.awaitQueues(producer, rig.topic(producer, 1), 1).get(0);
        Check.equal(0L, rig.puller(rig.unique("cg")).fetchConsumeOffset(queue, true), "offset of a new group in an empty queue");
    }

    /** A member that broadcasts begins at offset 0, which retention has taken. Told so, it would drop the queue and may forget why. */
    private static void startExpired(Rig rig) throws Exception {
        DefaultMQProducer producer = rig.producer();
        String topic = rig.topic(producer, 1);
        MessageQueue queue = rig.awaitQueues(producer, topic, 1).get(0);
        Raw raw = new Raw(rig);
        raw.attributes(producer, queue, "+retention.time=1s");
        Sending.sendAll(producer, topic, "gone", 5);
        rig.until(Rig.SOON, "a queue that begins at 5", () -> producer.minOffset(queue) == 5);
        raw.attributes(producer, queue, "+retention.time=1h");
        List<String> texts = Sending.sendAll(producer, topic, "left", 5);
        Inbox inbox = new Inbox();
        DefaultMQPushConsumer consumer = rig.push(rig.unique("cg"), topic, "*", Rig.into(inbox), c -> {
            Version.broadcasting(c);
            c.setInstanceName(rig.unique("i"));
        });
        ProcessQueue[] first = new ProcessQueue[1];
        rig.until(Rig.SOON, "the queue",
            () -> (first[0] = consumer.getDefaultMQPushConsumerImpl().getRebalanceImpl().getProcessQueueTable().get(queue)) != null);
        inbox.awaitTexts(texts, Rig.SOON);
        Check.that(!first[0].isDropped(), "the consumer had to drop its queue");
    }

    /** Sends two messages of a tag to each queue. */
    private static List<String> everywhere(DefaultMQProducer producer, List<MessageQueue> queues, String tag, String prefix) throws Exception {
        List<String> texts = new ArrayList<>();
        for (int i = 0; i < 2 * queues.size(); i++) {
            MessageQueue queue = queues.get(i % queues.size());
            texts.add(prefix + "-" + i);
            producer.send(Sending.text(queue.getTopic(), tag, texts.get(i)), queue);
        }
        return texts;
    }

    private static void rollingTags(Rig rig) throws Exception {
        DefaultMQProducer producer = rig.producer();
        String topic = rig.topic(producer, 4);
        String group = rig.unique("cg");
        List<MessageQueue> queues = rig.awaitQueues(producer, topic, 4);
        Inbox before = new Inbox();
        Inbox after = new Inbox();
        DefaultMQPushConsumer old = rig.push(group, topic, "Old", Rig.into(before));
        before.awaitTexts(everywhere(producer, queues, "Old", "first"), Rig.SOON);
        DefaultMQPushConsumer next = rig.push(group, topic, "New", Rig.into(after));
        rig.until(Rig.SOON, "queues of the new member", () -> !Rig.held(next, topic).isEmpty());
        List<String> texts = everywhere(producer, queues, "New", "during");
        before.awaitTexts(everywhere(producer, queues, "Old", "last"), Rig.SOON);
        Check.contains(new Raw(rig).members(producer, group, queues.get(0)), "members subscribe different filters");
        old.shutdown();
        texts.addAll(everywhere(producer, queues, "New", "afterwards"));
        after.awaitTexts(texts, Rig.SOON);
        Check.equal(List.of(16, 16), List.of(before.size(), after.size()), "deliveries to the old and the new member");
    }

    /** Both go on with the other topic, whose messages still come once. */
    private static void unsubscribeOne(Rig rig) throws Exception {
        DefaultMQProducer producer = rig.producer();
        String kept = rig.topic(producer, 4);
        String dropped = rig.topic(producer, 4);
        String group = rig.unique("cg");
        Inbox inbox = new Inbox();
        List<DefaultMQPushConsumer> members = List.of(rig.collector(group, kept, inbox), rig.collector(group, kept, inbox));
        for (DefaultMQPushConsumer member : members) {
            member.subscribe(dropped, "*");
        }
        rig.until(Rig.SOON, "two queues each", () -> members.stream().allMatch(m -> Rig.held(m, dropped).size() == 2));
        members.get(0).unsubscribe(dropped);
        rig.until(Rig.SOON, "all queues with the other member",
            () -> Rig.held(members.get(0), dropped).isEmpty() && Rig.held(members.get(1), dropped).size() == 4);
        inbox.awaitTexts(everywhere(producer, rig.awaitQueues(producer, kept, 4), "TagA", "kept"), Rig.SOON);
        inbox.awaitTexts(everywhere(producer, rig.awaitQueues(producer, dropped, 4), "TagA", "dropped"), Rig.SOON);
        Check.equal(16, inbox.size(), "deliveries");
    }
}
