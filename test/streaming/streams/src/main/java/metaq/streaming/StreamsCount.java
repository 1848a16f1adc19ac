package metaq.streaming;

import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.processor.StateRestoreListener;

/**
 * Counts the values of words.in, and writes the counts to words.out. Arguments: the broker and the state folder.
 * The property exactly.once.output names another topic, which is written with exactly_once_v2.
 */
public final class StreamsCount {
    private StreamsCount() {
    }

    public static void main(String[] args) {
        Properties settings = new Properties();
        settings.put(StreamsConfig.APPLICATION_ID_CONFIG, "count");
        settings.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, args[0]);
        settings.put(StreamsConfig.STATE_DIR_CONFIG, args[1]);
        String exactOutput = System.getProperty("exactly.once.output");
        if (exactOutput != null) {
            settings.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
            settings.put(StreamsConfig.consumerPrefix("session.timeout.ms"), 10_000); // a restarted job waits so long for its former member
        }
        for (String serde : List.of(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG)) {
            settings.put(serde, Serdes.StringSerde.class);
        }

        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("words.in")
            .groupBy((key, word) -> word, Grouped.as("words")) // the new key needs a repartition topic
            .count(Materialized.as("counts"))
            .toStream()
            .mapValues(count -> Long.toString(count))
            .to(exactOutput == null ? "words.out" : exactOutput);

        KafkaStreams streams = new KafkaStreams(builder.build(), settings);
        streams.setGlobalStateRestoreListener(new Restores());
        streams.setStateListener((now, before) -> {
            if (now == KafkaStreams.State.ERROR) { // so that the test does not wait for its timeout
                Runtime.getRuntime().halt(1);
            }
        });
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
    }

    /** Tells the test how many records came from the changelog. */
    private static final class Restores implements StateRestoreListener {
        @Override
        public void onRestoreStart(TopicPartition partition, String store, long start, long end) {
        }

        @Override
        public void onBatchRestored(TopicPartition partition, String store, long end, long records) {
        }

        @Override
        public void onRestoreEnd(TopicPartition partition, String store, long records) {
            System.out.println("restored: " + records);
        }
    }
}
