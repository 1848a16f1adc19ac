package metaq.streaming;

import java.nio.charset.StandardCharsets;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageExt;

/** Prints the topic, the keys and the body of each message. Arguments: the topics. NAMESRV_ADDR names the server. */
public final class OrderlyConsumer {
    private OrderlyConsumer() {
    }

    public static void main(String[] topics) throws MQClientException {
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(System.getProperty("group", "changes"));
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        for (String topic : topics) {
            consumer.subscribe(topic, "*");
        }
        consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            for (MessageExt m : messages) {
                String body = m.getBody() == null ? "" : new String(m.getBody(), StandardCharsets.UTF_8);
                System.out.println("message: " + m.getTopic() + "\t" + m.getKeys() + "\t" + body);
            }
            return ConsumeOrderlyStatus.SUCCESS;
        });
        consumer.start();
    }
}
