package metaq.streaming;

import java.util.Map;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.functions.RichMapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.ValueState;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Writes each value of words.in to words.out, with the number of times that it has been seen.
 * Arguments: the broker, the folder for checkpoints and, optionally, the checkpoint to restore.
 * The property exactly.once.output names another topic, which gets an exactly-once sink.
 */
public final class FlinkCount {
    private FlinkCount() {
    }

    public static void main(String[] args) throws Exception {
        String exactOutput = System.getProperty("exactly.once.output");
        Configuration settings = Configuration.fromMap(Map.of(
            "execution.checkpointing.interval", "2 s",
            "execution.checkpointing.dir", "file://" + args[1],
            "execution.checkpointing.num-retained", "1000", // the test restores an older one
            "execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION",
            "restart-strategy.type", "none", // a restart would hide an error of the broker
            "jobmanager.bind-host", "127.0.0.1",
            "taskmanager.bind-host", "127.0.0.1",
            "rest.bind-address", "127.0.0.1"));
        if (args.length > 2) {
            settings.setString("execution.state-recovery.path", "file://" + args[2]);
        }
        KafkaSource<String> source = KafkaSource.<String>builder()
            .setBootstrapServers(args[0])
            .setTopics("words.in")
            .setGroupId(exactOutput == null ? "count" : exactOutput)
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
        KafkaSink<String> sink = KafkaSink.<String>builder()
            .setBootstrapServers(args[0])
            .setDeliveryGuarantee(exactOutput == null ? DeliveryGuarantee.AT_LEAST_ONCE : DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix("flink")
            .setRecordSerializer(KafkaRecordSerializationSchema.builder()
                .setTopic(exactOutput == null ? "words.out" : exactOutput)
                .setValueSerializationSchema(new SimpleStringSchema())
                .build())
            .build();

        StreamExecutionEnvironment flink = StreamExecutionEnvironment.createLocalEnvironment(2, settings);
        flink.fromSource(source, WatermarkStrategy.noWatermarks(), "words").keyBy(word -> word, Types.STRING).map(new Counter()).sinkTo(sink);
        flink.execute("count");
    }

    /** Keeps the count of each word in keyed state. */
    private static final class Counter extends RichMapFunction<String, String> {
        private static final long serialVersionUID = 1;
        private transient ValueState<Integer> seen;

        @Override
        public void open(OpenContext context) {
            seen = getRuntimeContext().getState(new ValueStateDescriptor<>("seen", Types.INT));
        }

        @Override
        public String map(String word) throws Exception {
            int count = seen.value() == null ? 1 : seen.value() + 1;
            seen.update(count);
            return word + " " + count;
        }
    }
}
