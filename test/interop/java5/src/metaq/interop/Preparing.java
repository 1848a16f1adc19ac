package metaq.interop;

import java.util.List;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.common.message.Message;

/** Topics and groups that mqadmin sets up before an application starts. */
final class Preparing {
    private Preparing() {}

    static void register(Suite suite) {
        suite.add("pop-before-first-member", Preparing::popBeforeFirstMember);
        suite.add("pop-priority", Preparing::priority);
        suite.add("no-retry-queues", Preparing::noRetryQueues);
        suite.add("zero-queues", Preparing::zeroQueues);
    }

    /** The first member of a new group that is to pop; it handles one message at a time. */
    private static DefaultMQPushConsumer popper(Rig rig, Admin.Place place, Inbox inbox) throws Exception {
        String group = rig.unique("cg");
        Commands.run(rig, "setConsumeMode", "-c", place.cluster(), "-t", place.topic(), "-g", group, "-m", "POP", "-q", "0");
        return rig.push(group, place.topic(), "*", Rig.into(inbox), c -> {
            c.setClientRebalance(false);
            c.setConsumeThreadMin(1);
            c.setConsumeThreadMax(1);
        });
    }

    private static void popBeforeFirstMember(Rig rig) throws Exception {
        Admin.Place place = Admin.Place.of(rig, 2);
        Inbox inbox = new Inbox();
        popper(rig, place, inbox);
        Sending.sendAll(place.producer(), place.topic(), "m", 1);
        Check.that(inbox.awaitDistinct(1, Rig.SOON).get(0).message().getProperty("POP_CK") != null, "the message was pulled");
    }

    private static void priority(Rig rig) throws Exception {
        Admin.Place place = Admin.Place.of(rig, 4);
        Commands.run(rig, "updateTopic", "-b", place.address(), "-t", place.topic(), "-r", "4", "-w", "4", "-a", "+message.type=PRIORITY");
        for (int i = 0; i < 80; i++) {
            Message m = Sending.text(place.topic(), "TagA", "m" + i);
            m.setPriority(i % 4);
            place.producer().send(m);
        }
        Inbox inbox = new Inbox();
        popper(rig, place, inbox);
        List<Integer> got = inbox.awaitDistinct(80, Rig.SOON).stream().map(a -> a.message().getPriority()).toList();
        Check.equal(got.stream().sorted((a, b) -> b - a).toList(), got, "priorities in the order of arrival");
    }

    /** Tools find the brokers of a group by its retry topic. */
    private static void noRetryQueues(Rig rig) throws Exception {
        Admin.Place place = Admin.Place.of(rig, 1);
        String group = rig.unique("cg");
        Commands.run(rig, "updateSubGroup", "-b", place.address(), "-g", group, "-q", "0");
        Inbox inbox = new Inbox();
        DefaultMQPushConsumer consumer = rig.collector(group, place.topic(), inbox);
        inbox.awaitTexts(Sending.sendAll(place.producer(), place.topic(), "m", 1), Rig.SOON);
        Commands.row(Commands.run(rig, "topicList"), "%RETRY%" + group);
        Check.contains(Commands.run(rig, "consumerConnection", "-g", group), consumer.buildMQClientId());
    }

    private static void zeroQueues(Rig rig) throws Exception {
        Admin.Place place = Admin.Place.of(rig, 2);
        Commands.refused(rig, 29, "writeQueueNums", "updateTopic", "-b", place.address(), "-t", place.topic(), "-r", "0", "-w", "0");
        rig.awaitQueues(place.producer(), place.topic(), 2);
    }
}
