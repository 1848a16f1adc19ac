package metaq.interop;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;

/**
 * The official clients of the import test in test/cluster, which judges what they print. A body is a kind, a slash and a number, and is also the key.
 * Each line of input is a command, and is answered with "done":
 * <ul>
 *   <li>park: sends each broker what has to wait there
 *   <li>assign GROUP INSTANCE: starts a consumer that assigns itself the queues of the topic plain, in place of the group's last one
 *   <li>decide: answers all checks of transactions from now on, and sends no more long delays
 *   <li>find TOPIC KEY FROM TO: looks a key up in a range of times
 *   <li>pause: shuts the consumers down, except the broadcast one
 *   <li>end: stops the senders
 * </ul>
 * The numbers begin after the system property "after". With -Dafter=-1 there are no senders.
 */
public class Moving {
    /** The levels of the test's brokers, in milliseconds. */
    static final int SHORT = 1000, LONG = 12_000;

    private static final int SHORT_LEVEL = 1, LONG_LEVEL = 2, ORDER_KEYS = 4, PATIENCE = 60_000;

    final DefaultMQProducer plain = new DefaultMQProducer("plain-senders", Login.HOOK);
    /** Does not retry, so a second copy of one of its messages is a fault of a broker or of the import. */
    final TransactionMQProducer once = new TransactionMQProducer("single-senders", Login.HOOK);
    volatile boolean decided;

    private final AtomicInteger numbers = new AtomicInteger(Integer.getInteger("after", 0));
    private final List<DefaultMQPushConsumer> consumers = new ArrayList<>();
    private final Set<String> answered = ConcurrentHashMap.newKeySet();
    private final List<Thread> senders = new ArrayList<>();
    private final Map<String, Thread> assigned = new ConcurrentHashMap<>();
    private volatile boolean ended;

    interface Step {
        void run() throws Exception;
    }

    interface Sender {
        SendResult send(Message message) throws Exception;
    }

    public static void main(String[] args) {
        new Moving().run();
    }

    final void run() {
        try {
            startProducers();
            startConsumers();
            if (numbers.get() >= 0) {
                startSenders();
            }
            BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
            for (String line; (line = in.readLine()) != null; System.out.println("done")) {
                obey(line.split(" "));
            }
        } catch (Exception e) {
            e.printStackTrace();
        }
        Runtime.getRuntime().halt(1);
    }

    private void obey(String[] words) throws Exception {
        switch (words[0]) {
            case "park" -> {
                for (MessageQueue queue : once.fetchPublishMessageQueues("delayed")) {
                    park(queue);
                }
                for (int i = 0; i < 4; i++) { // the client takes the queues in turn
                    transact("undecided");
                }
            }
            case "assign" -> assign(words[1], words[2]);
            case "decide" -> decided = true;
            case "find" -> {
                for (MessageExt m : plain.queryMessage(words[1], words[2], 8, Long.parseLong(words[3]), Long.parseLong(words[4])).getMessageList()) {
                    System.out.println("found " + body(m));
                }
            }
            case "pause" -> consumers.stream().filter(c -> !c.getConsumerGroup().equals("broadcast")).forEach(DefaultMQPushConsumer::shutdown);
            case "end" -> {
                ended = true;
                for (Thread sender : senders) {
                    sender.join();
                }
            }
            default -> throw new IllegalArgumentException(words[0]);
        }
    }

    void park(MessageQueue queue) throws Exception {
        send(byLevel(LONG_LEVEL), LONG, m -> once.send(m, queue));
    }

    private static void tune(ClientConfig client, String instance) {
        client.setInstanceName(instance);
        client.setPollNameServerInterval(1000);
        client.setHeartbeatBrokerInterval(1000);
        client.setPersistConsumerOffsetInterval(500);
        client.setMqClientApiTimeout(PATIENCE);
    }

    private void startProducers() throws Exception {
        once.setRetryTimesWhenSendFailed(0);
        once.setTransactionListener(new TransactionListener() {
            @Override
            public LocalTransactionState executeLocalTransaction(Message m, Object unused) {
                return body(m).startsWith("checked/") ? LocalTransactionState.UNKNOW : decision(body(m));
            }

            @Override
            public LocalTransactionState checkLocalTransaction(MessageExt m) {
                return decision(body(m));
            }
        });
        for (DefaultMQProducer producer : List.of(plain, once)) {
            tune(producer, "senders");
            producer.setSendMsgTimeout(PATIENCE);
            producer.start();
        }
    }

    /** Apache stores a message for each commit that it gets, so no decision is repeated while it serves. */
    private LocalTransactionState decision(String body) {
        if (!decided && (body.startsWith("undecided/") || !answered.add(body))) {
            return LocalTransactionState.UNKNOW;
        }
        return body.startsWith("rollback/") ? LocalTransactionState.ROLLBACK_MESSAGE : LocalTransactionState.COMMIT_MESSAGE;
    }

    void startConsumers() throws Exception {
        consumer("push", m -> true, "plain", "delayed", "transactions").start();

        DefaultMQPushConsumer broadcast = consumer("broadcast", m -> true, "plain");
        Version.broadcasting(broadcast);
        broadcast.start();

        DefaultMQPushConsumer retrying = consumer("retrying", m -> body(m).startsWith("retried/") && m.getReconsumeTimes() > 0, "failing");
        retrying.setMaxReconsumeTimes(2);
        retrying.start();

        DefaultMQPushConsumer orderly = consumer("orderly", m -> true, "ordered");
        orderly.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            messages.forEach(m -> report("consumed", "orderly", m));
            return ConsumeOrderlyStatus.SUCCESS;
        });
        orderly.start();
    }

    private void assign(String group, String instance) throws Exception {
        Thread last = assigned.remove(group);
        if (last != null) {
            last.join();
        }
        DefaultLitePullConsumer consumer = new DefaultLitePullConsumer(group, Login.HOOK);
        tune(consumer, instance);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setPullThreadNums(4);
        consumer.start();
        consumer.assign(consumer.fetchMessageQueues("plain"));
        Thread polling = new Thread(() -> {
            while (assigned.get(group) == Thread.currentThread()) {
                consumer.poll(200).forEach(m -> report("consumed", group, m));
            }
            consumer.shutdown();
        });
        assigned.put(group, polling);
        polling.start();
    }

    /** A consumer that is not started yet. */
    final DefaultMQPushConsumer consumer(String group, Predicate<MessageExt> succeeds, String... topics) throws Exception {
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group, Login.HOOK, new AllocateMessageQueueAveragely());
        tune(consumer, "consumers");
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setConsumeThreadMin(2);
        consumer.setConsumeThreadMax(2);
        for (String topic : topics) {
            consumer.subscribe(topic, "*");
        }
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            boolean good = succeeds.test(messages.get(0));
            report(good ? "consumed" : "refused", group, messages.get(0));
            return good ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS : ConsumeConcurrentlyStatus.RECONSUME_LATER;
        });
        consumers.add(consumer);
        return consumer;
    }

    private static void report(String event, String group, MessageExt m) {
        System.out.println(event + " " + body(m) + " " + group + " " + System.currentTimeMillis());
    }

    void startSenders() {
        every(40, () -> send(message("plain", "plain"), 0, plain::send));
        every(200, () -> {
            for (int key = 0; key < ORDER_KEYS; key++) {
                sendInOrder(key);
            }
        });
        every(300, () -> {
            send(byLevel(SHORT_LEVEL), SHORT, once::send);
            if (!decided) {
                send(byLevel(LONG_LEVEL), LONG, once::send);
            }
        });
        every(300, () -> List.of("commit", "rollback", "checked").forEach(this::transact));
        every(300, () -> List.of("retried", "dead").forEach(kind -> send(message("failing", kind), 0, plain::send)));
    }

    private void sendInOrder(int key) throws InterruptedException {
        Message message = message("ordered", "ordered-" + key);
        while (send(message, 0, m -> plain.send(m, (queues, unused, arg) -> queues.get(key % queues.size()), null)) == null) {
            Thread.sleep(100);
        }
    }

    private void transact(String kind) {
        send(message("transactions", kind), 0, m -> once.sendMessageInTransaction(m, null));
    }

    private Message byLevel(int level) {
        Message message = message("delayed", "level");
        message.setDelayTimeLevel(level);
        return message;
    }

    final void every(int millis, Step step) {
        Thread sender = new Thread(() -> {
            try {
                while (!ended) {
                    step.run();
                    Thread.sleep(millis);
                }
            } catch (Exception e) {
                e.printStackTrace();
                Runtime.getRuntime().halt(1);
            }
        });
        senders.add(sender);
        sender.start();
    }

    final Message message(String topic, String kind) {
        String body = kind + "/" + numbers.incrementAndGet();
        return new Message(topic, "", body, body.getBytes(StandardCharsets.UTF_8));
    }

    /** Prints the outcome, with the time before which the message must not arrive. Null if the send has failed. */
    static SendResult send(Message message, long delay, Sender sender) {
        String body = body(message);
        long due = System.currentTimeMillis() + delay;
        try {
            SendResult sent = sender.send(message);
            Check.equal(SendStatus.SEND_OK, sent.getSendStatus(), "status");
            System.out.println("sent " + body + " " + sent.getMsgId() + " " + due + " " + sent.getMessageQueue().getBrokerName());
            return sent;
        } catch (Exception e) {
            System.out.println(("failed " + body + " " + e + ": " + e.getCause()).replace('\n', ' '));
            return null;
        }
    }

    static String body(Message message) {
        return new String(message.getBody(), StandardCharsets.UTF_8);
    }
}
