import java.io.IOException;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.springframework.kafka.config.TopicBuilder;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaAdmin;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.KafkaMessageListenerContainer;
import org.springframework.kafka.listener.MessageListener;
import org.springframework.kafka.support.TopicPartitionOffset;

/** Uses Spring's admin, template and listener container, which commits by itself after each poll. */
public final class SpringDriver extends Driver {
    public static void main(String[] args) throws IOException {
        new SpringDriver().serve(args[0]);
    }

    @Override
    void create(Call call) {
        new KafkaAdmin(call.settings()).createOrModifyTopics(TopicBuilder.name(call.topic()).partitions(call.number()).build());
    }

    @Override
    void produce(Call call) throws Exception {
        var factory = new DefaultKafkaProducerFactory<byte[], byte[]>(call.settings());
        try {
            var template = new KafkaTemplate<>(factory);
            CompletableFuture.allOf(call.records().stream().map(template::send).toArray(CompletableFuture<?>[]::new)).get();
        } finally {
            factory.destroy();
        }
    }

    @Override
    void transact(Call call) {
        var factory = new DefaultKafkaProducerFactory<byte[], byte[]>(call.settings());
        try {
            for (Call transaction : call.transactions()) {
                runInTransaction(new KafkaTemplate<>(factory), transaction);
            }
        } finally {
            factory.destroy();
        }
    }

    /** Spring aborts a transaction when its callback throws an exception. */
    private static void runInTransaction(KafkaTemplate<byte[], byte[]> template, Call transaction) {
        try {
            template.executeInTransaction(operations -> {
                transaction.records().forEach(operations::send);
                operations.sendOffsetsToTransaction(transaction.offsets(), transaction.group());
                operations.flush();
                if (transaction.verb().equals("abort")) {
                    throw new CancellationException();
                }
                return null;
            });
        } catch (CancellationException expected) {
            transaction.say("aborted", "");
        }
    }

    @Override
    void consume(Call call, Future<Void> stop) throws Exception {
        var partitions = IntStream.range(0, call.number()).mapToObj(p -> new TopicPartitionOffset(call.topic(), p)).toArray(TopicPartitionOffset[]::new);
        boolean grouped = call.settings().containsKey("group.id");
        var properties = grouped ? new ContainerProperties(call.topic()) : new ContainerProperties(partitions);
        if (!grouped) {
            properties.setAckMode(ContainerProperties.AckMode.MANUAL); // there is no group to commit for
        }
        properties.setConsumerRebalanceListener(call);
        properties.setMessageListener((MessageListener<byte[], byte[]>) call::received);
        var container = new KafkaMessageListenerContainer<>(new DefaultKafkaConsumerFactory<byte[], byte[]>(call.settings()), properties);
        container.start();
        stop.get();
        container.stop();
    }
}
