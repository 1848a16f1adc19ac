package metaq.test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.lettuce.core.RedisClient;
import io.metaq.MetaQException;
import io.metaq.Once;
import io.metaq.Processor;
import io.metaq.Sender;
import io.metaq.classic.AssignedReader;
import io.metaq.classic.Classic;
import io.metaq.jdbc.Database;
import io.metaq.jdbc.Dialect;
import io.metaq.jdbc.JdbcOnce;
import io.metaq.jdbc.Offsets;
import io.metaq.redis.LettuceScripts;
import io.metaq.redis.RedisOnce;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyContext;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Which messages count as the same, and when a record is kept, in each store. */
class RecordsTest extends Rig {
    private Once store(String kind) throws SQLException {
        if (!"REDIS".equals(kind)) {
            return new JdbcOnce(Database.of(pool(Dialect.valueOf(kind)))).createTables();
        }
        RedisClient redis = RedisClient.create(variable("METAQ_TEST_REDIS"));
        closing(redis::shutdown);
        return new RedisOnce(new LettuceScripts(redis.connect().sync()));
    }

    /** Delivers a batch of TOPIC:KEYS, of which the listener acknowledges the first ones. The result is what the listener has got. */
    private static String deliver(Processor processor, int acknowledged, String... batch) {
        List<MessageExt> messages = new ArrayList<>();
        for (String text : batch) {
            MessageExt message = new MessageExt();
            message.setTopic(text.split(":")[0]);
            message.setKeys(text.split(":")[1]);
            message.setMsgId(message.getKeys());
            messages.add(message);
        }
        StringBuilder calls = new StringBuilder();
        Classic.batchListener(processor, (fresh, context) -> {
            calls.append(fresh.stream().map(message -> message.getTopic() + ":" + message.getKeys()).collect(Collectors.toList()));
            context.setAckIndex(acknowledged - 1);
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        }).consumeMessage(messages, new ConsumeConcurrentlyContext(new MessageQueue()));
        return calls.toString();
    }

    @ParameterizedTest
    @ValueSource(strings = {"POSTGRES", "MYSQL", "SQLITE", "H2", "REDIS"})
    void aKeyBelongsToItsTopic(String kind) throws Exception {
        Once once = store(kind);
        Processor byKey = Processor.builder(name).once(once).keyProperty("KEYS").build();
        assertEquals("[orders:1]", deliver(byKey, 9, "orders:1"));
        assertEquals("[refunds:1, orders:2, refunds:2]", deliver(byKey, 9, "orders:1", "refunds:1", "orders:2", "refunds:2", "orders:2"));
        assertEquals("", deliver(byKey, 9, "refunds:1", "orders:2", "refunds:2"));
        assertEquals("[orders:x y]", deliver(byKey, 9, "orders:x y") + deliver(byKey, 9, "orders:y x"));
        assertEquals("5 6 0", byKey.processed() + " " + byKey.duplicates() + " " + byKey.failures());

        assertTrue(once.run(name, "old", () -> { }));
        assertEquals("", deliver(byKey, 9, "orders:old", "refunds:old"), "a record of an earlier release counts for all topics");
        assertFalse(once.run(name, "1", () -> { }), "an earlier release sees the new records");
        assertEquals("[orders:1]", deliver(Processor.builder(name).onceName(name + "-2").once(once).keyProperty("KEYS").build(), 9, "orders:1"));

        String id = name.substring(1);
        assertEquals("[a:chosen, b:chosen, a:" + id + "]",
            deliver(Processor.builder(name).once(once).build(), 9, "a:chosen", "b:chosen", "a:" + id, "b:" + id));
        assertEquals("[a:0" + id + ", b:0" + id + "]",
            deliver(Processor.builder(name).once(once).scopeIdsByTopic(() -> true).build(), 9, "a:" + id, "a:0" + id, "b:0" + id));
    }

    @ParameterizedTest
    @ValueSource(strings = {"POSTGRES", "MYSQL", "SQLITE", "H2", "REDIS"})
    void onlyTheAcknowledgedPartOfABatchIsRecorded(String kind) throws Exception {
        Processor processor = Processor.builder(name).once(store(kind)).keyProperty("KEYS").build();
        String[] batch = {"a:1", "a:2", "b:2", "a:3"};
        assertEquals("[a:1, a:2, b:2, a:3]", deliver(processor, 0, batch));
        assertEquals("[a:1, a:2, b:2, a:3]", deliver(processor, 2, batch));
        assertEquals("[b:2, a:3]", deliver(processor, 1, batch));
        assertEquals("[a:3]", deliver(processor, 1, batch));
        assertEquals("", deliver(processor, 1, batch));

        String[] largest = IntStream.range(0, 1024).mapToObj(i -> "large:" + i).toArray(String[]::new);
        deliver(processor, largest.length, largest);
        assertEquals(4 + largest.length, processor.processed());
    }

    @Test
    void aStoreOfTheApplicationGetsOneMessageAtATime() throws Exception {
        Once own = store("POSTGRES")::run;
        own.run(name, "old", () -> { });
        Processor processor = Processor.builder(name).once(own).keyProperty("KEYS").build();
        assertEquals("[a:1]", deliver(processor, 0, "a:old", "a:1", "b:1"));
        assertEquals("[a:1][b:1]", deliver(processor, 1, "a:old", "a:1", "b:1"));
        assertEquals("", deliver(processor, 1, "a:1", "b:1"));
    }

    @Test
    void theRecordOfARivalDoesNotHideARollback() throws Exception {
        Database database = Database.of(pool(Dialect.MYSQL));
        JdbcOnce once = new JdbcOnce(database).createTables();
        assertThrows(MetaQException.class, () -> once.run(name, "k", () -> {
            loseTransaction(database.connection(), Dialect.MYSQL);
            assertTrue(CompletableFuture.supplyAsync(() -> once.run(name, "k", () -> { })).join());
        }));
    }

    /** MySQL rolls back by itself after a deadlock. */
    private static void loseTransaction(Connection connection, Dialect dialect) {
        try (Statement statement = connection.createStatement()) {
            statement.execute(dialect == Dialect.POSTGRES ? "SELECT 1 / 0" : "ROLLBACK");
        } catch (SQLException e) {
            assertEquals("22012", e.getSQLState());
        }
    }

    @ParameterizedTest
    @EnumSource(names = {"POSTGRES", "MYSQL", "H2"})
    void workThatTheDatabaseHasRolledBackFails(Dialect dialect) throws Exception {
        Database database = Database.of(pool(dialect));
        JdbcOnce once = new JdbcOnce(database).createTables();
        assertContains(assertThrows(MetaQException.class, () -> once.run(name, "k", () -> loseTransaction(database.connection(), dialect))).getMessage(),
            "has rolled back");
        assertTrue(once.run(name, "k", () -> { }));

        client("classic", 0).sender().send(message("a").build()).get();
        DefaultLitePullConsumer consumer = new DefaultLitePullConsumer(name);
        consumer.setNamesrvAddr(metaq.address());
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.start();
        closing(consumer::shutdown);
        AssignedReader reader = new AssignedReader(consumer, new Offsets(database, name).createTables(), consumer.fetchMessageQueues(name));
        assertThrows(MetaQException.class, () -> reader.poll(Duration.ofMinutes(2), (connection, messages) -> loseTransaction(connection, dialect)));
        assertEquals(1, reader.poll(Duration.ZERO, (connection, messages) -> { }));
    }

    @Test
    void aParkedCopyOfARetryIsNoDuplicate() throws Exception {
        Client.OverClassic client = (Client.OverClassic) client("classic", 9);
        Sender sender = client.sender();
        Processor processor = Processor.builder(name).once(store("H2")).build();
        DefaultMQPushConsumer consumer = client.consumer(name, name, 9);
        AtomicInteger calls = new AtomicInteger();
        consumer.registerMessageListener(Classic.listener(processor, (one, context) -> {
            if (calls.incrementAndGet() == 1) {
                throw new AssertionError("an Error is a failure like any other");
            }
            if (calls.get() == 2) {
                sender.send(Classic.outgoing(one.get(0)).delay(Duration.ofMillis(50)).build()).join();
            }
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        }));
        consumer.start();
        sender.send(message("a").build()).get();
        await(() -> processor.processed() + processor.duplicates() + processor.failures() == 3);
        assertEquals(2, processor.processed());
    }
}
