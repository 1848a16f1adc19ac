package metaq.interop;

import java.nio.charset.StandardCharsets;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.Message;

/** The official sender of test/cluster: sends each number once, and prints those that are acknowledged. Arguments: name servers, topic. */
public final class Load {
    private Load() {}

    public static void main(String[] args) throws Exception {
        DefaultMQProducer producer = new DefaultMQProducer("load");
        producer.setNamesrvAddr(args[0]);
        producer.setPollNameServerInterval(500); // else each change of leaders takes up to 30 s
        producer.start();
        for (int i = 0; !System.out.checkError(); i++) {
            Message message = new Message(args[1], ("java " + i).getBytes(StandardCharsets.UTF_8));
            try {
                SendResult sent = producer.send(message, (queues, m, key) -> queues.get(0), null); // with a selector it never retries
                if (sent.getSendStatus() == SendStatus.SEND_OK) {
                    System.out.println(i + " " + sent.getMessageQueue().getQueueId() + " " + sent.getQueueOffset() + " stored");
                }
                Thread.sleep(2);
            } catch (Exception notAcknowledged) {
                Thread.sleep(50);
            }
        }
        producer.shutdown();
    }
}
