import java.time.Duration;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.IntConsumer;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** The load with Kafka's client. */
public final class KafkaLoad extends Load {
    public static void main(String[] args) throws Exception {
        new KafkaLoad().run(args);
    }

    @Override
    Sender producer(String servers, String topic, int number, Consumer<Throwable> done) {
        Map<String, Object> settings = Map.of("bootstrap.servers", servers, "batch.size", 128 << 10, "send.buffer.bytes", -1);
        KafkaProducer<byte[], byte[]> producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
        return body -> producer.send(new ProducerRecord<>(topic, body), (stored, error) -> done.accept(error));
    }

    @Override
    void consume(String servers, String topic, IntConsumer arrived) {
        Map<String, Object> settings =
            Map.of("bootstrap.servers", servers, "auto.offset.reset", "earliest", "max.poll.records", 4096, "receive.buffer.bytes", -1);
        try (KafkaConsumer<byte[], byte[]> consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(consumer.partitionsFor(topic).stream().map(p -> new TopicPartition(topic, p.partition())).toList());
            while (true) {
                arrived.accept(consumer.poll(Duration.ofSeconds(1)).count());
            }
        }
    }
}
