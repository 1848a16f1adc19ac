package metaq.interop;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageAccessor;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;

/** What applications bring along from older versions, other clients and hosted services. */
final class Habits {
    private static final int SEND_MESSAGE = 10;

    private Habits() {}

    static void register(Suite suite) {
        suite.add("first-retry", Habits::firstRetry);
        suite.add("old-template", Habits::oldTemplate);
        suite.add("no-queue-number", Habits::noQueueNumber);
        suite.add("start-deliver-time", Habits::startDeliverTime);
        suite.add("query-without-times", Habits::queryWithoutTimes);
        suite.add("foreign-unique-key", Habits::foreignUniqueKey);
        suite.add("unnameable-tags", Habits::unnameableTags);
    }

    /** The consumer asks for routes only when it starts. */
    private static void firstRetry(Rig rig) throws Exception {
        DefaultMQProducer producer = rig.producer();
        String topic = rig.topic(producer, 1);
        producer.send(Sending.text(topic, "TagA", "bad"));
        Inbox inbox = new Inbox();
        rig.push(rig.unique("cg"), topic, "*", (MessageListenerConcurrently) (messages, context) -> {
            inbox.addAll(messages);
            context.setDelayLevelWhenNextConsume(1);
            return messages.get(0).getReconsumeTimes() == 0 ? ConsumeConcurrentlyStatus.RECONSUME_LATER : ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        }, c -> c.setPollNameServerInterval((int) Duration.ofHours(1).toMillis()));
        List<Inbox.Arrival> tries = inbox.awaitCount(2, Rig.SOON);
        rig.note("after %d ms", (tries.get(1).nanos() - tries.get(0).nanos()) / 1_000_000);
    }

    private static void oldTemplate(Rig rig) throws Exception {
        DefaultMQProducer producer = rig.producer(p -> p.setCreateTopicKey("AUTO_CREATE_TOPIC_KEY"));
        String topic = rig.unique("t");
        producer.send(Sending.text(topic, "TagA", "first"));
        rig.awaitQueues(producer, topic, 4);
    }

    private static void noQueueNumber(Rig rig) throws Exception {
        DefaultMQProducer producer = rig.producer();
        MessageQueue queue = rig.awaitQueues(producer, rig.topic(producer, 1), 1).get(0);
        String topic = rig.unique("t");
        RemotingCommand answer = new Raw(rig).ask(Rig.broker(producer, queue), SEND_MESSAGE,
            Map.of("producerGroup", "pg", "topic", topic, "defaultTopic", "TBW102", "queueId", "0"), new byte[1]);
        Check.equal(0, answer.getCode(), "code of the send, " + answer.getRemark());
        rig.awaitQueues(producer, topic, 8);
    }

    private static void startDeliverTime(Rig rig) throws Exception {
        DefaultMQProducer producer = rig.producer();
        String topic = rig.topic(producer, 1);
        Inbox inbox = new Inbox();
        rig.collector(rig.unique("cg"), topic, inbox);
        Message m = Sending.text(topic, "TagA", "later");
        long due = System.currentTimeMillis() + 2000;
        m.putUserProperty("__STARTDELIVERTIME", Long.toString(due));
        producer.send(m);
        long stored = inbox.awaitDistinct(1, Rig.SOON).get(0).message().getStoreTimestamp();
        Check.that(stored >= due, "it was in its queue %d ms early", due - stored);
    }

    private static void queryWithoutTimes(Rig rig) throws Exception {
        DefaultMQProducer producer = rig.producer();
        String topic = rig.topic(producer, 1);
        SendResult sent = producer.send(Sending.text(topic, "TagA", "found"));
        Check.equal(sent.getMsgId(), producer.queryMessage(topic, "key-found", 0, 0, 0).getMessageList().get(0).getMsgId(), "id");
    }

    /** Clients work out a span of time from an id, or from their own clock: neither need fit a message of another client. */
    private static void foreignUniqueKey(Rig rig) throws Exception {
        DefaultMQProducer producer = rig.producer();
        String topic = rig.topic(producer, 1);
        var admin = producer.getDefaultMQProducerImpl().getMqClientFactory().getMQAdminImpl();
        for (String id : List.of("7F00000112340000000000001F400001", "0102420A0000020001063A5B7C00000000", "order-17")) {
            Message m = Sending.text(topic, "TagA", "found");
            MessageAccessor.putProperty(m, "UNIQ_KEY", id);
            producer.send(m);
            long ahead = System.currentTimeMillis() + Duration.ofHours(8).toMillis();
            Check.equal(id, admin.queryMessageByUniqKey(topic, id, 32, ahead, Long.MAX_VALUE).getMessageList().get(0).getMsgId(), "id");
        }
    }

    private static void unnameableTags(Rig rig) throws Exception {
        DefaultMQProducer producer = rig.producer();
        String topic = rig.topic(producer, 1);
        List<String> tags = List.of("A||B", " A", "A ", "*", "B\u3000");
        for (String tag : tags) {
            producer.send(Sending.text(topic, tag, "m" + tags.indexOf(tag)));
        }
        Inbox all = new Inbox();
        Inbox named = new Inbox();
        rig.collector(rig.unique("cg"), topic, all);
        rig.push(rig.unique("cg"), topic, "A || B\u3000", Rig.into(named));
        for (Inbox.Arrival got : all.awaitDistinct(tags.size(), Rig.SOON)) {
            Check.equal(tags.get((int) got.message().getQueueOffset()), got.message().getTags(), "tag");
        }
        named.awaitDistinct(1, Rig.SOON);
        Check.equal(List.of("m4"), named.texts(), "messages by tag");
    }
}
