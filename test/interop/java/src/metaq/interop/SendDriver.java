package metaq.interop;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.remoting.protocol.RemotingSerializable;

/** A producer with default settings, for test/floods. It executes the commands start and send of ../grpc/doc.go. The name server is NAMESRV_ADDR. */
public final class SendDriver {
    public static final class Command {
        public long call;
        public String op;
        public Sent message;
    }

    public static final class Sent {
        public String topic;
        public byte[] body;
    }

    private SendDriver() {}

    public static void main(String[] args) throws Exception {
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

    /** Returns the error, or an empty string. */
    private static String execute(DefaultMQProducer producer, Command c) {
        if (!c.op.equals("send")) {
            return "";
        }
        try {
            SendStatus status = producer.send(new Message(c.message.topic, c.message.body)).getSendStatus();
            return status == SendStatus.SEND_OK ? "" : status.toString();
        } catch (Exception e) {
            return e + "; " + e.getCause();
        }
    }
}
