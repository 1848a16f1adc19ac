import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.PopCallback;
import org.apache.rocketmq.client.consumer.PopResult;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.impl.MQClientAPIImpl;
import org.apache.rocketmq.client.impl.factory.MQClientInstance;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.protocol.header.PopMessageRequestHeader;
import org.apache.rocketmq.remoting.protocol.subscription.SubscriptionGroupConfig;

/** Uses each feature that has a metric, and saves the broker's metrics while the clients are connected. Arguments: broker address, metrics URL, file. */
public class Traffic {
    static final String TOPIC = "orders";
    static final long TIMEOUT = 30_000;
    /** The series that appear last. */
    static final String[] AWAITED = {
        "rocketmq_send_to_dlq_messages_total", "rocketmq_timer_dequeue_total", "rocketmq_pop_revive_retry_messages_total", "rocketmq_half_messages",
        "rocketmq_producer_connections", "rocketmq_consumer_connections",
    };

    public static void main(String[] args) {
        try {
            run(args[0]);
            Files.writeString(Path.of(args[2]), scrape(URI.create(args[1])));
            System.exit(0);
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
    }

    static void run(String broker) throws Exception {
        TransactionMQProducer producer = new TransactionMQProducer("shop");
        producer.setSendMsgTimeout((int) TIMEOUT);
        producer.setTransactionListener(new TransactionListener() {
            public LocalTransactionState executeLocalTransaction(Message m, Object state) { return (LocalTransactionState) state; }
            public LocalTransactionState checkLocalTransaction(MessageExt m) { return LocalTransactionState.UNKNOW; }
        });
        producer.start();
        MQClientInstance client = producer.getDefaultMQProducerImpl().getMqClientFactory();
        MQClientAPIImpl api = client.getMQClientAPIImpl();
        api.createTopic(broker, "TBW102", new TopicConfig(TOPIC, 1, 1, 6), TIMEOUT);
        for (String name : new String[] {"pulling", "popping"}) {
            SubscriptionGroupConfig group = new SubscriptionGroupConfig();
            group.setGroupName(name);
            api.createSubscriptionGroup(broker, group, TIMEOUT);
        }

        String brokerName = producer.send(message()).getMessageQueue().getBrokerName();
        Message byLevel = message(), soon = message(), later = message();
        byLevel.setDelayTimeLevel(1);
        soon.setDelayTimeSec(2);
        later.setDelayTimeSec(3600);
        for (Message m : new Message[] {byLevel, soon, later}) producer.send(m);
        for (LocalTransactionState state : LocalTransactionState.values()) producer.sendMessageInTransaction(message(), state);
        client.sendHeartbeatToAllBrokerWithLock();

        popWithoutAcknowledging(api, brokerName, broker);
        consumeIntoDeadLetters();
    }

    static Message message() { return new Message(TOPIC, new byte[100]); }

    static void popWithoutAcknowledging(MQClientAPIImpl api, String brokerName, String broker) throws Exception {
        PopMessageRequestHeader pop = new PopMessageRequestHeader();
        pop.setConsumerGroup("popping");
        pop.setTopic(TOPIC);
        pop.setQueueId(-1);
        pop.setMaxMsgNums(1);
        pop.setInvisibleTime(5000);
        pop.setBornTime(System.currentTimeMillis());
        CompletableFuture<PopResult> result = new CompletableFuture<>();
        api.popMessageAsync(brokerName, broker, pop, TIMEOUT, new PopCallback() {
            public void onSuccess(PopResult r) { result.complete(r); }
            public void onException(Throwable e) { result.completeExceptionally(e); }
        });
        result.get();
    }

    static void consumeIntoDeadLetters() throws Exception {
        CountDownLatch received = new CountDownLatch(1);
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer("pulling");
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.subscribe(TOPIC, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            context.setDelayLevelWhenNextConsume(-1);
            received.countDown();
            return ConsumeConcurrentlyStatus.RECONSUME_LATER;
        });
        consumer.start();
        if (!received.await(2, TimeUnit.MINUTES)) throw new IllegalStateException("the push consumer received nothing");
    }

    static String scrape(URI metrics) throws Exception {
        long deadline = System.nanoTime() + TimeUnit.MINUTES.toNanos(2);
        while (true) {
            String text, missing = "";
            try (var in = metrics.toURL().openStream()) {
                text = new String(in.readAllBytes(), StandardCharsets.UTF_8);
            }
            for (String name : AWAITED) if (!text.contains("\n" + name + "{")) missing += " " + name;
            if (missing.isEmpty()) return text;
            if (System.nanoTime() > deadline) throw new IllegalStateException("the broker does not serve" + missing + ":\n" + text);
            Thread.sleep(1000);
        }
    }
}
