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
 * Runs broadcast consumers of the official client. Arguments: group, topic. A line of input has a member and its name servers. The member starts
 * or, if it runs, stops; the line "toggled" confirms that. Each delivery prints a line with "got" and the member's name.
 */
public final class Broadcaster {
    private Broadcaster() {}

    public static void main(String[] args) throws Exception {
        Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1); // the threads of other members would keep the program alive
        });
        Map<String, DefaultMQPushConsumer> members = new HashMap<>();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split(" ");
            DefaultMQPushConsumer running = members.remove(words[0]);
            if (running != null) {
                running.shutdown();
            } else {
                members.put(words[0], start(args, words[0], words[1]));
            }
            System.out.println("toggled");
        }
        System.exit(0);
    }

    private static DefaultMQPushConsumer start(String[] args, String name, String nameServers) throws Exception {
        DefaultMQPushConsumer member = new DefaultMQPushConsumer(args[0]);
        member.setNamesrvAddr(nameServers);
        member.setClientIP("10.0.0.7");
        member.setInstanceName(name);
        member.setMessageModel(MessageModel.BROADCASTING);
        member.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        member.setPollNameServerInterval(1000);
        member.setHeartbeatBrokerInterval(1000);
        member.setMqClientApiTimeout(60_000);
        member.subscribe(args[1], "*");
        member.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            messages.forEach(message -> System.out.println("got " + name));
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        member.start();
        return member;
    }
}
