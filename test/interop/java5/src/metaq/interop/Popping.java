package metaq.interop;

import java.lang.reflect.Field;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListener;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.impl.consumer.DefaultMQPushConsumerImpl;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.remoting.protocol.RequestCode;

/** Groups that mqadmin has switched to POP: their push consumers ask the server for their queues, and pop them. */
final class Popping {
    /** The shortest time that the client has popped messages for: what is not acknowledged comes again after it. */
    private static final Duration INVISIBLE = Duration.ofSeconds(5);

    private Popping() {}

    static void register(Suite suite) {
        suite.add("pop-shared", Popping::shared);
        suite.add("pop-retry", Popping::retry);
        suite.add("pop-dead-letter", Popping::deadLetter);
        suite.add("pop-tags", Popping::tags);
        suite.add("pop-share-queues", Popping::shareQueues);
        suite.add("pop-leave", Popping::leave);
        suite.add("pop-orderly", Popping::orderly);
        suite.add("pop-switch", Popping::switchMode);
        suite.add("pop-restart", Suite.Kind.RESTARTS, Restarts.LIMIT, Popping::restart);
    }

    /** A topic, and a group that pops it. */
    private record Popped(Rig rig, Admin.Place place, String topic, String group) {
        static Popped of(Rig rig, int queues, int share, int retries) throws Exception {
            Admin.Place place = Admin.Place.of(rig, queues);
            String group = rig.unique("cg");
            Commands.run(rig, "updateSubGroup", "-b", place.address(), "-g", group, "-r", Integer.toString(retries));
            Popped popped = new Popped(rig, place, place.topic(), group);
            popped.mode("POP", share);
            return popped;
        }

        void mode(String mode, int share) {
            String printed = Commands.run(rig, "setConsumeMode", "-b", place.address(), "-t", topic, "-g", group, "-m", mode, "-q", Integer.toString(share));
            Check.contains(printed, "set consume mode to " + place.address() + " success", "consume mode[" + mode + "]");
        }

        DefaultMQPushConsumer join(String tags, MessageListener listener) throws Exception {
            return join(tags, listener, c -> {});
        }

        DefaultMQPushConsumer join(String tags, MessageListener listener, Consumer<DefaultMQPushConsumer> with) throws Exception {
            return rig.push(group, topic, tags, listener, c -> {
                c.setClientRebalance(false);
                c.setPopInvisibleTime(INVISIBLE.toMillis());
                refusedFor(c, 1);
                with.accept(c);
            });
        }

        List<String> send(String prefix, int n) throws Exception {
            return Sending.sendAll(place.producer(), topic, prefix, n);
        }
    }

    /** Pops a message, fails it, pops its retry, and waits for the answer to the acknowledgement. */
    static String retry(Access access, Access.Attempt attempt) throws Exception {
        String outcome = access.retry(attempt, c -> {
            c.setClientRebalance(false);
            refusedFor(c, 1);
        });
        return outcome.equals("ok") ? attempt.await(() -> attempt.signer.answered.contains(RequestCode.ACK_MESSAGE)) : outcome;
    }

    /** Sets when a refused message comes again; the client's own times begin with ten seconds, and are nowhere to be set. */
    static void refusedFor(DefaultMQPushConsumer consumer, int wait) {
        try {
            Field levels = DefaultMQPushConsumerImpl.class.getDeclaredField("popDelayLevel");
            levels.setAccessible(true);
            int[] seconds = (int[]) levels.get(consumer.getDefaultMQPushConsumerImpl());
            // the last one stays: the client drops what is older than twice of it
            Arrays.fill(seconds, 0, seconds.length - 1, wait);
        } catch (ReflectiveOperationException e) {
            throw new Check.Failed("the client has no table of delays: " + e);
        }
    }

    /** The queues that a member pops; -1 stands for all of a broker. */
    private static List<Integer> popped(DefaultMQPushConsumer consumer, String topic) {
        return consumer.getDefaultMQPushConsumerImpl().getRebalanceImpl().getPopProcessQueueTable().keySet().stream()
            .filter(q -> q.getTopic().equals(topic)).map(MessageQueue::getQueueId).sorted().toList();
    }

    private static MessageListenerConcurrently slowly(Inbox inbox, long millis) {
        return (messages, context) -> {
            Groups.pause(millis);
            inbox.addAll(messages);
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        };
    }

    /** Two members have all queues together; each message comes once, also after the time for which it was popped. */
    private static void shared(Rig rig) throws Exception {
        Popped popped = Popped.of(rig, 4, 0, 16);
        Inbox one = new Inbox();
        Inbox other = new Inbox();
        DefaultMQPushConsumer first = popped.join("*", slowly(one, 2));
        DefaultMQPushConsumer second = popped.join("*", slowly(other, 2));
        rig.until(Rig.SOON, "all queues for both members",
            () -> popped(first, popped.topic).equals(List.of(-1)) && popped(second, popped.topic).equals(List.of(-1)));
        List<String> texts = popped.send("m", 1000);
        rig.until(Rig.SOON, "1000 deliveries", () -> one.size() + other.size() >= 1000);
        Check.that(one.staysAt(one.size(), INVISIBLE.plusSeconds(2)), "a message came again that was acknowledged");
        Set<String> all = one.texts().stream().collect(Collectors.toSet());
        all.addAll(other.texts());
        Check.equal(Set.copyOf(texts), all, "messages at both");
        Check.equal(1000, one.size() + other.size(), "deliveries");
        Check.that(one.size() > 0 && other.size() > 0, "one member got everything");
        rig.note("%d and %d", one.size(), other.size());
        Check.contains(Commands.run(rig, "consumerProgress", "-g", popped.group), "Consume Diff Total: 0");
    }

    private static void retry(Rig rig) throws Exception {
        Popped popped = Popped.of(rig, 2, 0, 16);
        Inbox bad = new Inbox();
        Inbox good = new Inbox();
        popped.join("*", (MessageListenerConcurrently) (messages, context) -> {
            MessageExt m = messages.get(0);
            if (!new String(m.getBody()).equals("bad")) {
                good.add(m);
                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            }
            bad.add(m);
            return m.getReconsumeTimes() < 2 ? ConsumeConcurrentlyStatus.RECONSUME_LATER : ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        SendResult sent = popped.place.producer().send(Sending.text(popped.topic, "TagA", "bad"));
        popped.send("good", 20);
        List<Inbox.Arrival> tries = bad.awaitCount(3, Rig.SOON);
        for (int i = 0; i < 3; i++) {
            MessageExt m = tries.get(i).message();
            Check.equal(i, m.getReconsumeTimes(), "reconsume times of try " + i);
            Check.equal(popped.topic, m.getTopic(), "topic of try " + i);
            Check.equal("TagA", m.getTags(), "tags of try " + i);
            Check.equal("key-bad", m.getKeys(), "keys of try " + i);
            Check.equal(sent.getMsgId(), m.getMsgId(), "id of try " + i);
            if (i > 0) {
                long millis = (tries.get(i).nanos() - tries.get(i - 1).nanos()) / 1_000_000;
                rig.note("try %d after %d ms", i, millis);
                Check.that(millis >= 900, "try %d came after %d ms, not after a second", i, millis);
            }
        }
        Check.that(bad.staysAt(3, INVISIBLE.plusSeconds(2)), "a message that was taken came again");
        good.awaitDistinct(20, Rig.SOON);
        Check.equal(20, good.size(), "deliveries of the good ones");
    }

    /** The client never gives up a message before hours have passed; the server does, when the group's number of tries is reached. */
    private static void deadLetter(Rig rig) throws Exception {
        Popped popped = Popped.of(rig, 2, 0, 2);
        Inbox inbox = new Inbox();
        popped.join("*", (MessageListenerConcurrently) (messages, context) -> {
            inbox.addAll(messages);
            return ConsumeConcurrentlyStatus.RECONSUME_LATER;
        });
        SendResult sent = popped.place.producer().send(Sending.text(popped.topic, "TagA", "hopeless"));
        List<Inbox.Arrival> tries = inbox.awaitCount(3, Rig.SOON);
        Check.equal(List.of(0, 1, 2), tries.stream().map(a -> a.message().getReconsumeTimes()).toList(), "reconsume times");
        MessageExt dead = Retrying.deadLetterOf(rig, popped.group);
        Check.equal("hopeless", new String(dead.getBody()), "body of the dead letter");
        Check.equal(popped.topic, dead.getProperty("RETRY_TOPIC"), "its source");
        Check.equal(sent.getMsgId(), dead.getMsgId(), "its id");
        Check.equal("key-hopeless", dead.getKeys(), "its keys");
        Check.that(inbox.staysAt(3, Duration.ofSeconds(2)), "a dead letter was delivered");
    }

    private static void tags(Rig rig) throws Exception {
        Popped popped = Popped.of(rig, 2, 0, 16);
        Inbox inbox = new Inbox();
        popped.join("TagA || TagC", Rig.into(inbox));
        List<String> wanted = new ArrayList<>();
        for (int i = 0; i < 60; i++) {
            String tag = List.of("TagA", "TagB", "TagC").get(i % 3);
            popped.place.producer().send(Sending.text(popped.topic, tag, tag + "/" + i));
            if (i % 3 != 1) {
                wanted.add(tag + "/" + i);
            }
        }
        inbox.awaitTexts(wanted, Rig.SOON);
        Check.that(inbox.staysAt(40, INVISIBLE.plusSeconds(2)), "more came than was subscribed, or twice: %s", inbox.texts());
    }

    /** With popShareQueueNum 1 a member pops its own share of the queues, and that of the next member. */
    private static void shareQueues(Rig rig) throws Exception {
        Popped popped = Popped.of(rig, 8, 1, 16);
        Inbox inbox = new Inbox();
        List<DefaultMQPushConsumer> members = new ArrayList<>();
        for (int i = 0; i < 4; i++) {
            members.add(popped.join("*", slowly(inbox, 1)));
        }
        rig.until(Rig.SOON, "each of 8 queues at two of 4 members", () -> {
            Map<Integer, Integer> holders = new HashMap<>();
            members.forEach(m -> popped(m, popped.topic).forEach(q -> holders.merge(q, 1, Integer::sum)));
            return holders.size() == 8 && holders.values().stream().allMatch(n -> n == 2)
                && members.stream().allMatch(m -> popped(m, popped.topic).size() == 4);
        });
        List<String> texts = popped.send("m", 400);
        inbox.awaitTexts(texts, Rig.SOON);
        Check.that(inbox.staysAt(400, INVISIBLE.plusSeconds(2)), "a message came twice");
    }

    /**
     * A member leaves with messages in hand: the others get them when their time is over, and none that it has handled. The client
     * closes its connection while listeners still work, and cannot acknowledge what they handle then: so they wait for its end.
     */
    private static void leave(Rig rig) throws Exception {
        Popped popped = Popped.of(rig, 4, 0, 16);
        List<String> texts = popped.send("m", 600);
        Inbox inbox = new Inbox();
        AtomicInteger taken = new AtomicInteger();
        CountDownLatch full = new CountDownLatch(4); // its threads
        CountDownLatch gone = new CountDownLatch(1);
        rig.onEnd(gone::countDown);
        DefaultMQPushConsumer first = popped.join("*", (MessageListenerConcurrently) (messages, context) -> {
            if (taken.incrementAndGet() > 100) {
                full.countDown();
                try {
                    gone.await();
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                }
                return ConsumeConcurrentlyStatus.RECONSUME_LATER;
            }
            inbox.addAll(messages);
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        Check.that(full.await(Rig.SOON.toSeconds(), TimeUnit.SECONDS), "the first member got %d messages", taken.get());
        popped.join("*", slowly(inbox, 5));
        inbox.awaitDistinct(200, Rig.SOON);
        first.shutdown();
        gone.countDown();
        inbox.awaitTexts(texts, Rig.SOON);
        Check.that(inbox.staysAt(600, INVISIBLE.plusSeconds(2)), "a message came again that was acknowledged");
    }

    /** The client cannot pop in order: such members go on pulling, under locks, whatever the mode says. */
    private static void orderly(Rig rig) throws Exception {
        Popped popped = Popped.of(rig, 4, 0, 16);
        Inbox inbox = new Inbox();
        DefaultMQPushConsumer consumer = popped.join("*", (MessageListenerOrderly) (messages, context) -> {
            inbox.addAll(messages);
            return ConsumeOrderlyStatus.SUCCESS;
        });
        List<MessageQueue> queues = rig.awaitQueues(popped.place.producer(), popped.topic, 4);
        Ordering.fill(popped.place.producer(), queues, 0, 50);
        inbox.awaitDistinct(200, Rig.SOON);
        Ordering.inOrder(inbox, false);
        Check.equal(List.of(), popped(consumer, popped.topic), "queues that it pops");
        Check.equal(4, Rig.held(consumer, popped.topic).size(), "queues that it pulls");
    }

    /** A group that works is switched from POP to PULL and back: nothing is lost, also not what was refused before. */
    private static void switchMode(Rig rig) throws Exception {
        Popped popped = Popped.of(rig, 4, 0, 16);
        Inbox inbox = new Inbox();
        Inbox refused = new Inbox();
        DefaultMQPushConsumer consumer = popped.join("*", (MessageListenerConcurrently) (messages, context) -> {
            MessageExt m = messages.get(0);
            if (new String(m.getBody()).startsWith("late") && m.getReconsumeTimes() == 0) {
                refused.add(m);
                return ConsumeConcurrentlyStatus.RECONSUME_LATER;
            }
            inbox.add(m);
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        }, c -> refusedFor(c, 8));
        List<String> texts = new ArrayList<>(popped.send("popped", 50));
        texts.addAll(popped.send("late", 3));
        refused.awaitDistinct(3, Rig.SOON);
        popped.mode("PULL", 0);
        rig.until(Rig.SOON, "four queues that it pulls", () -> Rig.held(consumer, popped.topic).size() == 4 && popped(consumer, popped.topic).isEmpty());
        texts.addAll(popped.send("pulled", 50));
        inbox.awaitTexts(texts, Duration.ofSeconds(50));
        popped.mode("POP", 0);
        rig.until(Rig.SOON, "all queues to pop", () -> Rig.held(consumer, popped.topic).isEmpty() && popped(consumer, popped.topic).equals(List.of(-1)));
        texts.addAll(popped.send("popped-again", 50));
        inbox.awaitTexts(texts, Rig.SOON);
        rig.note("%d twice", inbox.repeats());
    }

    /**
     * The server is killed while two members pop: nothing that was acknowledged to the producers is lost. What they had in hand then, or had
     * acknowledged just before, comes again when its time is over: not more than a pop gives each of them.
     */
    private static void restart(Rig rig) throws Exception {
        Popped popped = Popped.of(rig, 4, 0, 16);
        Inbox inbox = new Inbox();
        popped.join("*", Rig.into(inbox));
        popped.join("*", Rig.into(inbox));
        Set<String> acknowledged = Restarts.restartUnder(rig, new Restarts.Traffic(rig, Restarts.impatient(rig), popped.topic, 3), "kill");
        Restarts.awaitAll(rig, inbox, acknowledged);
        Groups.pause(INVISIBLE.plusSeconds(2).toMillis());
        long storedTwice = storedTwice(inbox);
        Check.that(inbox.repeats() - storedTwice <= 64, "%d came twice, of which %d were stored twice", inbox.repeats(), storedTwice);
    }

    /** Counts the further copies that first deliveries show: a producer sends a message again if the kill took its answer. */
    private static long storedTwice(Inbox inbox) {
        List<Inbox.Arrival> first = inbox.all().stream().filter(a -> a.message().getReconsumeTimes() == 0).toList();
        return first.stream().map(a -> a.message().getQueueId() + "/" + a.message().getQueueOffset()).distinct().count()
            - first.stream().map(Inbox.Arrival::text).distinct().count();
    }
}
