import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** Does with Kafka's Java client what the lines of its input ask for. driver_test.go describes them. */
public class Driver {
    private static final PrintStream OUT = System.out; // ToolDriver replaces System.out
    private static final Map<String, String> ASSIGNORS = Map.of(
        "range", "org.apache.kafka.clients.consumer.RangeAssignor",
        "cooperative-sticky", "org.apache.kafka.clients.consumer.CooperativeStickyAssignor");

    private final Map<String, CompletableFuture<Void>> stops = new ConcurrentHashMap<>();

    /** A line of the input. */
    record Call(String id, String verb, Map<String, Object> settings, String topic, List<String> args) implements ConsumerRebalanceListener {
        void say(String kind, Object text) {
            OUT.println(id + "\t" + kind + "\t" + text);
        }

        void received(ConsumerRecord<byte[], byte[]> r) {
            var text = new StringBuilder(r.partition() + "," + r.offset() + "," + r.timestamp() + "," + hex(r.key()) + "," + hex(r.value()));
            r.headers().forEach(h -> text.append(',').append(h.key()).append(':').append(hex(h.value())));
            say("record", text);
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            partitions.forEach(p -> say("assigned", p.partition()));
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            partitions.forEach(p -> say("revoked", p.partition()));
        }

        int number() {
            return Integer.parseInt(args.get(0));
        }

        /** Returns a call for each transaction, whose verb is commit or abort. */
        List<Call> transactions() {
            var transactions = new ArrayList<Call>();
            int first = 0;
            for (int i = 0; i < args.size(); i++) {
                if (List.of("commit", "abort").contains(args.get(i))) {
                    transactions.add(new Call(id, args.get(i), settings, topic, args.subList(first, i)));
                    first = i + 1;
                }
            }
            return transactions;
        }

        /** Returns the offset of a transaction, which is its last argument. */
        Map<TopicPartition, OffsetAndMetadata> offsets() {
            return Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(Long.parseLong(args.get(args.size() - 1).replace("offset=", ""))));
        }

        ConsumerGroupMetadata group() {
            Map<String, Object> ofConsumer = Map.of("bootstrap.servers", settings.get("bootstrap.servers"), "group.id", topic);
            try (var consumer = new KafkaConsumer<>(ofConsumer, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
                return consumer.groupMetadata();
            }
        }

        List<ProducerRecord<byte[], byte[]>> records() {
            return args.stream().filter(text -> text.contains(",")).map(text -> {
                String[] f = text.split(",", -1);
                var r = new ProducerRecord<>(topic, Integer.valueOf(f[0]), f[2].equals("0") ? null : Long.valueOf(f[2]), bytes(f[3]), bytes(f[4]));
                for (int i = 5; i < f.length; i++) {
                    String[] header = f[i].split(":", -1);
                    r.headers().add(header[0], bytes(header[1]));
                }
                return r;
            }).toList();
        }
    }

    public static void main(String[] args) throws IOException {
        new Driver().serve(args[0]);
    }

    static String hex(byte[] bytes) {
        return bytes == null ? "-" : HexFormat.of().formatHex(bytes);
    }

    static byte[] bytes(String hex) {
        return hex.equals("-") ? null : HexFormat.of().parseHex(hex);
    }

    final void serve(String brokers) throws IOException {
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8)).lines().forEach(line -> {
            List<String> f = List.of(line.split("\t", -1));
            var stop = stops.computeIfAbsent(f.get(0), id -> new CompletableFuture<>());
            if (f.get(1).equals("stop")) {
                stop.complete(null);
                return;
            }
            var call = new Call(f.get(0), f.get(1), settings(brokers, f.get(1), f.get(2)), f.get(3), f.subList(4, f.size()));
            new Thread(() -> {
                try {
                    call.say("ok", run(call, stop));
                } catch (Exception | LinkageError e) {
                    e.printStackTrace();
                    call.say("error", (e + (e.getCause() == null ? "" : "; caused by " + e.getCause())).replace('\n', ' '));
                }
            }).start();
        });
        Runtime.getRuntime().halt(0);
    }

    private static Map<String, Object> settings(String brokers, String verb, String text) {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", brokers));
        for (String part : List.of("key", "value")) {
            if (verb.equals("produce") || verb.equals("transact")) {
                settings.put(part + ".serializer", "org.apache.kafka.common.serialization.ByteArraySerializer");
            } else {
                settings.put(part + ".deserializer", "org.apache.kafka.common.serialization.ByteArrayDeserializer");
            }
        }
        for (String setting : text.split("&")) {
            String[] pair = setting.split("=", 2);
            if (pair.length == 2) {
                settings.put(pair[0], "partition.assignment.strategy".equals(pair[0]) ? ASSIGNORS.get(pair[1]) : pair[1]);
            }
        }
        return settings;
    }

    Object run(Call call, Future<Void> stop) throws Exception {
        switch (call.verb()) {
            case "create" -> create(call);
            case "produce" -> produce(call);
            case "consume" -> consume(call, stop);
            case "time" -> {
                try (var consumer = new KafkaConsumer<>(call.settings())) {
                    var partition = new TopicPartition(call.topic(), 0);
                    var found = consumer.offsetsForTimes(Map.of(partition, Long.valueOf(call.args().get(0)))).get(partition);
                    return found == null ? -1 : found.offset();
                }
            }
            case "transact" -> transact(call);
            default -> throw new IllegalArgumentException(call.verb());
        }
        return "";
    }

    void create(Call call) throws Exception {
        try (var admin = Admin.create(call.settings())) {
            admin.createTopics(List.of(new NewTopic(call.topic(), Optional.of(call.number()), Optional.empty()))).all().get();
        }
    }

    void produce(Call call) throws Exception {
        try (var producer = new KafkaProducer<byte[], byte[]>(call.settings())) {
            var results = new ArrayList<Future<?>>();
            call.records().forEach(r -> results.add(producer.send(r)));
            for (var result : results) {
                result.get();
            }
        }
    }

    void transact(Call call) {
        try (var producer = new KafkaProducer<byte[], byte[]>(call.settings())) {
            producer.initTransactions();
            for (Call transaction : call.transactions()) {
                producer.beginTransaction();
                transaction.records().forEach(producer::send);
                producer.sendOffsetsToTransaction(transaction.offsets(), call.group());
                producer.flush();
                if (transaction.verb().equals("commit")) {
                    producer.commitTransaction();
                } else {
                    producer.abortTransaction();
                }
            }
        }
    }

    void consume(Call call, Future<Void> stop) throws Exception {
        try (var consumer = new KafkaConsumer<byte[], byte[]>(call.settings())) {
            if (call.settings().containsKey("group.id")) {
                consumer.subscribe(List.of(call.topic()), call);
            } else {
                consumer.assign(IntStream.range(0, call.number()).mapToObj(p -> new TopicPartition(call.topic(), p)).toList());
            }
            while (!stop.isDone()) {
                consumer.poll(Duration.ofMillis(200)).forEach(call::received);
            }
        }
    }
}
