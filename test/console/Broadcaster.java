import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.remoting.protocol.heartbeat.MessageModel;

/**
 * Runs broadcast consumers of the official client. Arguments: name servers, group, topic. A line of input names a member, which starts or, if it
 * runs, stops; the line "toggled" confirms that. Each delivery prints a line with "got" and the member's name.
 */
public final class Broadcaster {
    private Broadcaster() {}

    public static void main(String[] args) throws Exception {
        Map<String, DefaultMQPushConsumer> members = new HashMap<>();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = input.readLine()) != null; ) {
            DefaultMQPushConsumer running = members.remove(line);
            if (running != null) {
                running.shutdown();
            } else {
                members.put(line, start(args, line));
            }
            System.out.println("toggled");
        }
        System.exit(0);
    }

    private static DefaultMQPushConsumer start(String[] args, String name) throws Exception {
        DefaultMQPushConsumer member = new DefaultMQPushConsumer(args[1]);
        member.setNamesrvAddr(args[0]);
        member.setClientIP("10.0.0.7");
        member.setInstanceName(name);
        member.setMessageModel(MessageModel.BROADCASTING);
        member.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        member.setPollNameServerInterval(1000);
        member.setHeartbeatBrokerInterval(1000);
        member.setMqClientApiTimeout(60_000);
        member.subscribe(args[2], "*");
        member.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            messages.forEach(message -> System.out.println("got " + name));
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        member.start();
        return member;
    }
}
