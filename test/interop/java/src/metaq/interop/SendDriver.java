package metaq.interop;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.remoting.protocol.RemotingSerializable;

/** Clients with default settings, for test/floods. The commands are start, send, fail and mend of ../grpc/doc.go. The name server is NAMESRV_ADDR. */
public final class SendDriver {
    public static final class Command {
        public long call;
        public String op;
        public String kind;
        public String group;
        public String topic;
        public Sent message;
    }

    public static final class Sent {
        public String topic;
        public String body; // in Base64, which the JSON library of 5.x does not decode
    }

    private static volatile boolean failing;

    private SendDriver() {}

    public static void main(String[] args) throws Exception {
        Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1); // the client's threads would keep the program alive
        });
        DefaultMQProducer producer = new DefaultMQProducer("floods");
        producer.start();
        ExecutorService pool = Executors.newCachedThreadPool();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            Command c = RemotingSerializable.fromJson(line, Command.class);
            pool.execute(() -> System.out.println(RemotingSerializable.toJson(Map.of("call", c.call, "error", execute(producer, c)), false)));
        }
        Runtime.getRuntime().halt(0);
    }

    private static void consume(Command c) throws Exception {
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(c.group);
        consumer.setMaxReconsumeTimes(3);
        consumer.subscribe(c.topic, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            String body = Base64.getEncoder().encodeToString(messages.get(0).getBody());
            System.out.println("{\"messages\":[{\"body\":\"" + body + "\"}]}");
            return failing ? ConsumeConcurrentlyStatus.RECONSUME_LATER : ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
    }

    /** Returns the error, or an empty string. */
    private static String execute(DefaultMQProducer producer, Command c) {
        try {
            if (c.op.equals("fail") || c.op.equals("mend")) {
                failing = c.op.equals("fail");
            } else if ("push".equals(c.kind)) {
                consume(c);
            }
            if (!c.op.equals("send")) {
                return "";
            }
            SendStatus status = producer.send(new Message(c.message.topic, Base64.getDecoder().decode(c.message.body))).getSendStatus();
            return status == SendStatus.SEND_OK ? "" : status.toString();
        } catch (Exception e) {
            return e + "; " + e.getCause();
        }
    }
}
