import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.zip.CRC32;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.java.message.MessageViewImpl;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageExt;

/** Reads a topic from its start with an official client, and prints the count and the checksum of the bodies of each queue, in their order. */
public final class Replay {
    private static final Map<String, Queue> QUEUES = new HashMap<>();
    private static long left;

    private static final class Queue {
        private final CRC32 sum = new CRC32();
        private long next;
    }

    private Replay() {}

    /** The arguments are the protocol, the server, the topic and the number of messages. */
    public static void main(String[] args) {
        left = Long.parseLong(args[3]);
        try {
            switch (args[0]) {
                case "classic" -> readClassic(args[2]);
                case "grpc" -> readGrpc(args[1], args[2]);
                default -> readKafka(args[1], args[2]);
            }
        } catch (Exception e) {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        QUEUES.values().forEach(q -> System.out.println("queue " + q.next + " " + q.sum.getValue()));
        Runtime.getRuntime().halt(0); // clients leave threads behind
    }

    private static void add(String name, long offset, ByteBuffer body) {
        Queue queue = QUEUES.computeIfAbsent(name, unused -> new Queue());
        if (offset != queue.next++) {
            throw new IllegalStateException(name + " has offset " + offset + " in place of " + (queue.next - 1));
        }
        queue.sum.update(body);
        left--;
    }

    private static void readClassic(String topic) throws Exception {
        DefaultLitePullConsumer consumer = new DefaultLitePullConsumer("classic");
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setPullBatchSize(800);
        consumer.setPullThresholdForQueue(20_000);
        consumer.setConsumeMaxSpan(20_000);
        consumer.subscribe(topic, "*");
        consumer.start();
        while (left > 0) {
            for (MessageExt m : consumer.poll()) {
                add(m.getBrokerName() + "/" + m.getQueueId(), m.getQueueOffset(), ByteBuffer.wrap(m.getBody()));
            }
        }
    }

    /** It acknowledges nothing, because a call for each message would take most of the test's time. */
    private static void readGrpc(String server, String topic) throws Exception {
        SimpleConsumer consumer = ClientServiceProvider.loadService().newSimpleConsumerBuilder()
            .setClientConfiguration(ClientConfiguration.newBuilder().setEndpoints(server).enableSsl(false).setRequestTimeout(Duration.ofSeconds(30)).build())
            .setConsumerGroup("grpc").setAwaitDuration(Duration.ofSeconds(1)).setSubscriptionExpressions(Map.of(topic, FilterExpression.SUB_ALL)).build();
        while (left > 0) {
            for (MessageView view : consumer.receive(1000, Duration.ofHours(2))) {
                MessageViewImpl m = (MessageViewImpl) view;
                add(queueOf(m), m.getOffset(), m.getBody());
            }
        }
    }

    /** The client tells the broker and the number of a queue only in the receipt. */
    private static String queueOf(MessageViewImpl m) {
        String[] receipt = new String(Base64.getUrlDecoder().decode(m.getReceiptHandle()), StandardCharsets.UTF_8).split(" ");
        return receipt[0] + "/" + receipt[2];
    }

    private static void readKafka(String server, String topic) {
        Map<String, Object> settings = Map.of("bootstrap.servers", server, "group.id", "kafka", "auto.offset.reset", "earliest", "max.poll.records", 10_000);
        KafkaConsumer<byte[], byte[]> consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.subscribe(List.of(topic));
        while (left > 0) {
            for (ConsumerRecord<byte[], byte[]> r : consumer.poll(Duration.ofSeconds(1))) {
                add(String.valueOf(r.partition()), r.offset(), ByteBuffer.wrap(r.value()));
            }
        }
    }
}
