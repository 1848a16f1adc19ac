import java.util.function.Consumer;
import java.util.function.IntConsumer;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;

/** The load with RocketMQ's classic client. */
public final class RocketMQLoad extends Load {
    public static void main(String[] args) throws Exception {
        System.setProperty("rocketmq.serialize.type", "ROCKETMQ");
        new RocketMQLoad().run(args);
    }

    @Override
    Sender producer(String servers, String topic, int number, Consumer<Throwable> done) throws Exception {
        DefaultMQProducer producer = new DefaultMQProducer("compare");
        producer.setNamesrvAddr(servers);
        producer.setInstanceName("producer-" + number);
        producer.setSendMsgTimeout(30_000);
        producer.setAutoBatch(true);
        producer.batchMaxBytes(128 << 10);
        producer.batchMaxDelayMs(5);
        producer.start();
        SendCallback callback = new SendCallback() {
            @Override
            public void onSuccess(SendResult result) {
                done.accept(null);
            }

            @Override
            public void onException(Throwable error) {
                done.accept(error);
            }
        };
        return body -> producer.send(new Message(topic, body), callback);
    }

    @Override
    void consume(String servers, String topic, IntConsumer arrived) throws Exception {
        DefaultLitePullConsumer consumer = new DefaultLitePullConsumer("compare-" + topic);
        consumer.setNamesrvAddr(servers);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setPullBatchSize(1024);
        consumer.setPullThresholdForQueue(4096);
        consumer.setConsumeMaxSpan(8192);
        consumer.start();
        consumer.assign(consumer.fetchMessageQueues(topic));
        while (true) {
            arrived.accept(consumer.poll().size());
        }
    }
}
