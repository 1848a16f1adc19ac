package metaq.interop;

import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.PullCallback;
import org.apache.rocketmq.client.consumer.PullResult;
import org.apache.rocketmq.client.consumer.PullStatus;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;

/** A consumer loses the right to read while its pull waits. */
final class Revocations {
    private static final int UPDATE_TOPIC = 17;
    private static final int UPDATE_GROUP = 200;
    private static final int FORBID = 353;

    private Revocations() {}

    static void register(Suite suite) {
        suite.add("waiting-forbidden", Revocations::forbidden);
        suite.add("waiting-lock-lost", Revocations::lockLost);
    }

    /** An empty queue, and a consumer that has pulled it. */
    private record Reader(DefaultMQProducer producer, DefaultMQPullConsumer consumer, String group, MessageQueue queue, String broker) {
        static Reader of(Rig rig, DefaultMQProducer producer) throws Exception {
            MessageQueue queue = rig.awaitQueues(producer, rig.topic(producer, 1), 1).get(0);
            String group = rig.unique("cg");
            Reader reader = new Reader(producer, rig.puller(group), group, queue, Rig.broker(producer, queue));
            reader.pull();
            return reader;
        }

        PullStatus pull() throws Exception {
            return consumer.pull(queue, "*", 0, 1).getPullStatus();
        }

        /** Starts a pull that waits; the result is its status or its failure. */
        CompletableFuture<String> await() throws Exception {
            CompletableFuture<String> result = new CompletableFuture<>();
            consumer.pullBlockIfNotFound(queue, "*", 0, 1, new PullCallback() {
                @Override
                public void onSuccess(PullResult pulled) {
                    result.complete(pulled.getPullStatus().name());
                }

                @Override
                public void onException(Throwable e) {
                    result.complete(e + ", " + e.getCause());
                }
            });
            pull(); // on the same connection: the first one has arrived
            return result;
        }

        void send() throws Exception {
            producer.send(Sending.text(queue.getTopic(), "TagA", "secret"), queue);
        }

        void refusedAfter(Raw raw, int code, Map<String, String> fields, String body) throws Exception {
            CompletableFuture<String> waiting = await();
            RemotingCommand answer = raw.ask(broker, code, fields, body.getBytes(StandardCharsets.UTF_8));
            Check.equal(0, answer.getCode(), "code of the change, " + answer.getRemark());
            send();
            Check.contains(waiting.get(Rig.SOON.toSeconds(), TimeUnit.SECONDS), "CODE: 16 ");
        }
    }

    private static void forbidden(Rig rig) throws Exception {
        DefaultMQProducer producer = rig.producer();
        Raw raw = new Raw(rig);
        Reader r = Reader.of(rig, producer);
        r.refusedAfter(raw, UPDATE_GROUP, Map.of(), "{\"groupName\":\"" + r.group + "\",\"consumeEnable\":false}");
        r = Reader.of(rig, producer);
        r.refusedAfter(raw, FORBID, Map.of("group", r.group, "topic", r.queue.getTopic(), "readable", "false"), "");
        r = Reader.of(rig, producer);
        r.refusedAfter(raw, UPDATE_TOPIC, Map.of("topic", r.queue.getTopic(), "defaultTopic", "TBW102", "readQueueNums", "1",
            "writeQueueNums", "1", "perm", "2", "topicFilterType", "SINGLE_TAG", "order", "false"), "");
    }

    private static void lockLost(Rig rig) throws Exception {
        Reader r = Reader.of(rig, rig.producer());
        Raw raw = new Raw(rig);
        String own = r.consumer.buildMQClientId();
        rig.until(Rig.SOON, "the consumer's heartbeat", () -> raw.members(r.producer, r.group, r.queue).contains(own));
        Check.equal(Set.of(r.queue), Version.lock(r.producer, r.broker, r.group, own, r.queue), "its locks");
        CompletableFuture<String> waiting = r.await();
        Version.unlock(r.producer, r.broker, r.group, own, r.queue);
        Check.equal(Set.of(r.queue), Version.lock(r.producer, r.broker, r.group, "other", r.queue), "the other's locks");
        r.send();
        Check.that(!waiting.completeOnTimeout("waits", 1, TimeUnit.SECONDS).get().equals("FOUND"), "it got a message without the lock");
        Version.unlock(r.producer, r.broker, r.group, "other", r.queue);
        Version.lock(r.producer, r.broker, r.group, own, r.queue);
        Check.equal(PullStatus.FOUND, r.pull(), "a pull with the lock");
    }
}
