package metaq.test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.metaq.MetaQException;
import io.metaq.Once;
import io.metaq.Processor;
import io.metaq.Retry;
import io.metaq.Sender;
import io.metaq.classic.AssignedReader;
import io.metaq.jdbc.Database;
import io.metaq.jdbc.Dialect;
import io.metaq.jdbc.JdbcOnce;
import io.metaq.jdbc.Offsets;
import io.metaq.redis.LettuceScripts;
import io.metaq.redis.RedisOnce;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import javax.sql.DataSource;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Processing once, and offsets in the database. */
class OnceTest extends Rig {
    @ParameterizedTest
    @EnumSource
    void rivalsHaveOneEffect(Dialect dialect) throws Exception {
        Database database = Database.of(pool(dialect));
        database.transaction(c -> Sql.update(c, "CREATE TABLE effects (n INTEGER)"));
        Runnable effect = () -> Sql.update(database.connection(), "INSERT INTO effects VALUES (1)");
        assertContains(assertThrows(MetaQException.class, () -> new JdbcOnce(database).run("g", "k", effect)).getMessage(), "is missing");
        List<String> keys = Arrays.asList("k", "K", "k ", "k\0", "订单😀", String.join("", Collections.nCopies(300, "k")));
        List<Callable<Object>> rivals = Collections.nCopies(4, () -> {
            JdbcOnce once = new JdbcOnce(database).createTables();
            keys.forEach(key -> once.run("g", key, effect));
            return null;
        });
        ExecutorService threads = Executors.newCachedThreadPool();
        closing(threads::shutdown);
        for (Future<Object> rival : threads.invokeAll(rivals)) {
            rival.get();
        }
        assertEquals(keys.size(), number(database, "SELECT COUNT(*) FROM effects"));

        database.transaction(c -> Sql.update(c, "INSERT INTO metaq_dedup VALUES ('g/leased', 'go@30000', 9000000000000), ('g/old', 'done', 1)"));
        JdbcOnce once = new JdbcOnce(database);
        assertTrue(once.run("g", "leased", effect), "a lease of the Go client is no record");
        assertFalse(once.run("g", "leased", effect));
        assertEquals(0, number(database, "SELECT COUNT(*) FROM metaq_dedup WHERE work = 'g/old'"));
    }

    @Test
    void rivalsSeeNoUnfinishedTableInH2() throws Exception {
        ExecutorService threads = Executors.newCachedThreadPool();
        closing(threads::shutdown);
        Database database = Database.of(pool(Dialect.H2));
        CyclicBarrier start = new CyclicBarrier(4);
        for (int round = 0; round < 200; round++) {
            AtomicInteger effects = new AtomicInteger();
            Callable<Boolean> rival = () -> {
                JdbcOnce once = new JdbcOnce(database);
                start.await();
                return once.createTables().run("g", "k", effects::incrementAndGet);
            };
            for (Future<Boolean> result : threads.invokeAll(Collections.nCopies(start.getParties(), rival))) {
                result.get();
            }
            assertEquals(1, effects.get());
            database.transaction(c -> Sql.update(c, "DROP TABLE metaq_dedup"));
        }
    }

    @ParameterizedTest
    @EnumSource
    void itCostsOneStatementForEachMessage(Dialect dialect) throws Exception {
        DataSource pool = pool(dialect);
        AtomicInteger statements = new AtomicInteger();
        DataSource counting = (DataSource) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {DataSource.class}, (p, get, none) -> {
            Connection connection = pool.getConnection();
            return Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {Connection.class}, (q, method, arguments) -> {
                statements.addAndGet(method.getName().endsWith("Statement") ? 1 : 0);
                return method.invoke(connection, arguments);
            });
        });
        Database database = Database.of(counting);
        new JdbcOnce(Database.of(pool)).createTables();
        JdbcOnce once = new JdbcOnce(database);
        database.transaction(c -> {
            for (int i = 0; i < 100; i++) {
                assertTrue(once.record(c, "g", "key-" + i));
            }
        });
        assertEquals(100, statements.get());
    }

    @ParameterizedTest
    @ValueSource(strings = {"classic", "grpc"})
    void failuresAreRolledBackAndDuplicatesSkipped(String kind) throws Exception {
        Database database = Database.of(pool(Dialect.POSTGRES));
        database.transaction(c -> Sql.update(c, "CREATE TABLE effects (n INTEGER)"));
        Client client = client(kind, 9);
        Sender sender = client.sender();
        Processor processor = Processor.builder(name).once(new JdbcOnce(database).createTables()).keyProperty("KEYS").reportWith(sender).build();
        AtomicInteger calls = new AtomicInteger();
        client.listen(processor, name, 9, (body, properties) -> {
            Sql.update(database.connection(), "INSERT INTO effects VALUES (1)");
            if (calls.incrementAndGet() == 1) {
                throw Retry.after(Duration.ofMillis(10));
            }
            return calls.get() > 2;
        });
        sender.send(message("a").key("order-1").build()).get();
        await(() -> processor.processed() == 1);
        sender.send(message("a").key("order-1").build()).get();
        await(() -> processor.duplicates() == 1);
        assertEquals(3, calls.get());
        assertEquals(1, number(database, "SELECT COUNT(*) FROM effects"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"classic", "grpc"})
    void aDatabaseThatIsDownAcknowledgesNothing(String kind) throws Exception {
        Database down = Database.of(closing(Sql.pool("jdbc:postgresql://127.0.0.1:1/none")));
        Client client = client(kind, 1);
        Sender sender = client.sender();
        client.listen(Processor.builder(name).once(new JdbcOnce(down)).reportWith(sender).build(), name, 1, (body, properties) -> true);
        sender.send(message("a").build()).get();
        assertContains(deadLetter().get("error").getAsString(), "cannot be reached", "check that it runs");
    }

    @Test
    void redisKeepsRivalsAwayWhileTheWorkRuns() throws Exception {
        RedisClient redis = RedisClient.create(variable("METAQ_TEST_REDIS"));
        closing(redis::shutdown);
        RedisCommands<String, String> commands = redis.connect().sync();
        AtomicInteger scripts = new AtomicInteger();
        Once once = new RedisOnce((script, key, arguments) -> {
            long result = new LettuceScripts(commands).run(script, key, arguments);
            scripts.addAndGet(script.startsWith("if") ? (int) result : 0); // renewals and releases that have succeeded
            return result;
        }, "metaq:dedup:", Duration.ofDays(1), Duration.ofSeconds(6));
        assertThrows(ArithmeticException.class, () -> once.run(name, "k", () -> Math.floorDiv(1, 0)));
        assertTrue(once.run(name, "k", () -> {
            assertThrows(Retry.class, () -> once.run(name, "k", () -> { }));
            while (scripts.get() < 2) {
                LockSupport.parkNanos(10_000_000);
            }
        }));
        assertFalse(once.run(name, "k", () -> { }));
        assertEquals("done", commands.get("metaq:dedup:" + name + "/k"));
    }

    @ParameterizedTest
    @EnumSource
    void anAssignedReaderGoesOnWhereItsDatabaseIs(Dialect dialect) throws Exception {
        Database database = Database.of(pool(dialect));
        Offsets offsets = new Offsets(database, name).createTables();
        Sender sender = client("classic", 0).sender();
        for (int i = 0; i < 6; i++) {
            sender.send(message("m" + i).orderKey("k").build()).get();
        }
        List<String> seen = new ArrayList<>();
        AssignedReader.Handler handler = (c, messages) -> messages.forEach(m -> seen.add(new String(m.getBody(), StandardCharsets.UTF_8)));
        for (int round = 0; round < 2; round++) {
            DefaultLitePullConsumer consumer = new DefaultLitePullConsumer(name);
            consumer.setNamesrvAddr(metaq.address());
            consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
            consumer.start();
            closing(consumer::shutdown);
            AssignedReader reader = new AssignedReader(consumer, offsets, consumer.fetchMessageQueues(name));
            assertThrows(SQLException.class, () -> reader.poll(Duration.ofMinutes(2), (c, messages) -> {
                throw new SQLException("no space");
            }));
            int expected = round == 0 ? 6 : 8;
            await(() -> reader.poll(Duration.ofSeconds(1), handler) > 0 && seen.size() == expected);
            consumer.shutdown();
            database.transaction(c -> Sql.update(c, "UPDATE metaq_offsets SET following = 4")); // as after a restore of the database
        }
        assertEquals("[m0, m1, m2, m3, m4, m5, m4, m5]", seen.toString());
    }
}
