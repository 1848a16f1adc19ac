package metaq.interop;

import java.time.Duration;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.message.Message;

/** Delayed messages that are taken back, and delay levels that change. */
final class Recalls {
    private static final int ILLEGAL_OPERATION = 604;

    private Recalls() {}

    static void register(Suite suite) {
        suite.add("delay-recall", Recalls::recall);
        suite.add("mqadmin-delayLevels", Suite.Kind.ALONE, Suite.USUAL, Recalls::levels);
    }

    private static void recall(Rig rig) throws Exception {
        DefaultMQProducer producer = rig.producer();
        String topic = rig.topic(producer, 4);
        Inbox inbox = new Inbox();
        rig.collector(rig.unique("cg"), topic, inbox);
        String first = null;
        for (int i = 0; i < 40; i++) {
            Message m = Sending.text(topic, "TagA", "m" + i);
            m.setDelayTimeMs(4000);
            SendResult sent = producer.send(m);
            Check.that(sent.getRecallHandle() != null, "m%d has no recall handle", i);
            if (i % 2 == 0) {
                Check.equal(sent.getMsgId(), producer.recallMessage(topic, sent.getRecallHandle()), "id of what was recalled");
                first = first == null ? sent.getRecallHandle() : first;
            }
        }
        refused(producer, topic, first, "again");
        for (Inbox.Arrival a : inbox.awaitDistinct(20, Rig.SOON)) {
            Check.that(Integer.parseInt(a.text().substring(1)) % 2 == 1, "%s was recalled", a.text());
        }
        Check.that(inbox.staysAt(20, Duration.ofSeconds(2)), "more than 20 came");
        refused(producer, topic, first, "late");
    }

    private static void refused(DefaultMQProducer producer, String topic, String handle, String when) {
        MQBrokerException e = Check.fails(MQBrokerException.class, "a recall " + when, () -> producer.recallMessage(topic, handle));
        Check.equal(ILLEGAL_OPERATION, e.getResponseCode(), "code of a recall " + when);
    }

    /** messageDelayLevel counts at once for what is sent from then on. */
    private static void levels(Rig rig) throws Exception {
        Admin.Place place = Admin.Place.of(rig, 4);
        String before = Commands.run(rig, "getBrokerConfig", "-b", place.address()).lines()
            .filter(line -> line.startsWith("messageDelayLevel")).findFirst().orElseThrow().split("=")[1].trim();
        Delays.Schedule schedule = new Delays.Schedule(place.producer(), place.topic());
        Inbox inbox = new Inbox();
        rig.collector(rig.unique("cg"), place.topic(), inbox);
        schedule.after("old", "DELAY", 2, 5000);
        set(rig, place, "3s 1s 2s");
        try {
            schedule.after("three", "DELAY", 1, 3000);
            schedule.after("one", "DELAY", 2, 1000);
            schedule.after("two", "DELAY", 18, 2000); // there are only three now
            inbox.awaitDistinct(4, Rig.SOON);
            rig.note("%d ms late at the most", schedule.check(rig)); // by the levels before, "three" would come early
        } finally {
            set(rig, place, before);
        }
    }

    private static void set(Rig rig, Admin.Place place, String levels) {
        Commands.run(rig, "updateBrokerConfig", "-b", place.address(), "-k", "messageDelayLevel", "-v", levels);
    }
}
