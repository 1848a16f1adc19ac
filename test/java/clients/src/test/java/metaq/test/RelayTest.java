package metaq.test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.metaq.OutgoingMessage;
import io.metaq.Sender;
import io.metaq.jdbc.Database;
import io.metaq.jdbc.Dialect;
import io.metaq.jdbc.Outbox;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.function.IntFunction;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Rows that fail hold up only their key, and a topic that fails holds up only itself. */
class RelayTest extends Rig {
    private static final int BACKLOG = "long".equals(System.getenv("METAQ_JAVA_FORM")) ? 1_000_000 : 20_000;
    private static final CompletableFuture<Void> SENT = CompletableFuture.completedFuture(null);

    private final Map<String, Integer> last = new ConcurrentHashMap<>();
    private final List<String> disorder = new CopyOnWriteArrayList<>();
    private final AtomicInteger healthy = new AtomicInteger();
    private volatile Function<OutgoingMessage, CompletableFuture<Void>> server = message -> denied();
    private DataSource pool;
    private Database database;
    private Outbox outbox;
    private int written;

    private static CompletableFuture<Void> denied() {
        CompletableFuture<Void> answer = new CompletableFuture<>();
        answer.completeExceptionally(new IllegalStateException("denied"));
        return answer;
    }

    private static int numberOf(OutgoingMessage message) {
        return Integer.parseInt(new String(message.body(), StandardCharsets.UTF_8));
    }

    /** Messages with a tag are always accepted. */
    private Outbox.Builder builder() {
        return Outbox.builder(database, new Sender() {
            @Override
            public CompletableFuture<Void> send(OutgoingMessage message) {
                return message.tag() != null ? SENT.thenRun(healthy::incrementAndGet) : server.apply(message).thenRun(() -> {
                    Integer before = message.orderKey() == null ? null : last.put(message.topic() + "/" + message.orderKey(), numberOf(message));
                    if (before != null && before >= numberOf(message)) {
                        disorder.add(numberOf(message) + " after " + before);
                    }
                });
            }

            @Override
            public CompletableFuture<Void> report(String retryTopic, String shard, Map<String, String> properties) {
                throw new UnsupportedOperationException();
            }
        });
    }

    private void open(Dialect dialect) throws SQLException {
        pool = pool(dialect);
        database = Database.of(pool);
        open.push(() -> database.transaction(c -> Sql.update(c, "DROP TABLE metaq_outbox")));
        outbox = closing(builder().lease(Duration.ofMinutes(10)).build().createTables());
    }

    private OutgoingMessage.Builder to(String topic) {
        return OutgoingMessage.builder(topic, Integer.toString(written++));
    }

    private void write(int count, IntFunction<OutgoingMessage.Builder> message) throws SQLException {
        database.transaction(c -> {
            for (int i = 0; i < count; i++) {
                outbox.send(c, message.apply(i).build());
            }
        });
        outbox.wake();
    }

    /** Doubles the rows from a number on, which have no order key in their data, until the table has a size. That is faster than writing each row. */
    private void multiply(int from, int size, boolean newLanes) throws SQLException {
        while (written < size) {
            int more = Math.min(written - from + 1, size - written);
            database.transaction(c -> Sql.update(c, "INSERT INTO metaq_outbox (id, topic, lane, slot, added, data) SELECT id, topic, lane + "
                + (newLanes ? written : 0) + ", slot, added, data FROM metaq_outbox WHERE seq >= " + from + " LIMIT " + more));
            written += more;
        }
    }

    private void healthyMessagesLeave() throws Exception {
        for (int round = 0; round < 3; round++) {
            int expected = healthy.get() + 100;
            long start = System.nanoTime();
            write(100, i -> to("orders").tag("healthy"));
            outbox.start();
            await(() -> healthy.get() == expected);
            System.out.println("healthy messages have left after " + TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - start) + " ms");
        }
    }

    private void allLeaveOnceAndInOrder() throws Exception {
        long start = System.nanoTime();
        server = message -> SENT;
        await(() -> outbox.sent() >= written && outbox.stats().waiting() == 0);
        System.out.println(written + " messages have left after " + TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - start) + " ms");
        assertEquals(written, outbox.sent());
        assertEquals(Collections.emptyList(), disorder);
    }

    @ParameterizedTest
    @EnumSource
    @Timeout(1800)
    void aFailingTopicHoldsUpOnlyItself(Dialect dialect) throws Exception {
        open(dialect);
        write(500, i -> to("Orders")); // MySQL must not take it for "orders"
        multiply(1, dialect == Dialect.H2 ? 1000 : dialect == Dialect.SQLITE ? 20_000 : BACKLOG, true);
        write(2000, i -> to("Orders").orderKey("k" + i % 50));
        healthyMessagesLeave();
        allLeaveOnceAndInOrder();
    }

    @ParameterizedTest
    @EnumSource(names = {"POSTGRES", "MYSQL"})
    @Timeout(1800)
    void aFailingKeyHoldsUpOnlyItself(Dialect dialect) throws Exception {
        open(dialect);
        write(1000, i -> to("orders").orderKey("k"));
        long lane = number(database, "SELECT MAX(lane) FROM metaq_outbox");
        write(1, i -> to("orders"));
        database.transaction(c -> Sql.update(c, "UPDATE metaq_outbox SET lane = " + lane + ", slot = " + (lane & 63)));
        multiply(written, BACKLOG, false);
        database.transaction(c -> {
            try (Statement statement = c.createStatement()) { // statistics of a single lane change the plans
                statement.execute(dialect == Dialect.MYSQL ? "ANALYZE TABLE metaq_outbox" : "ANALYZE metaq_outbox");
            }
        });
        healthyMessagesLeave();
        write(10, i -> to("orders").orderKey("k"));
        allLeaveOnceAndInOrder();
    }

    @ParameterizedTest
    @CsvSource({"POSTGRES,1", "MYSQL,100"})
    void manyTopicsFail(Dialect dialect, int run) throws Exception {
        open(dialect);
        write(10_000, i -> to("missing" + i / run % 100).orderKey("k" + i % 7001));
        healthyMessagesLeave();
        allLeaveOnceAndInOrder();
    }

    @ParameterizedTest
    @EnumSource(names = {"POSTGRES", "MYSQL"})
    void aShardIsDown(Dialect dialect) throws Exception {
        open(dialect);
        server = message -> numberOf(message) % 3 == 0 ? denied() : SENT;
        write(9000, i -> to("orders").orderKey("k" + i % 4500));
        healthyMessagesLeave();
        await(() -> outbox.stats().waiting() == 3000);
        server = message -> "k4497".equals(message.orderKey()) ? SENT : denied(); // the last of the failing keys has its turn too
        await(() -> outbox.stats().waiting() == 2998);
        allLeaveOnceAndInOrder();
    }

    @ParameterizedTest
    @ValueSource(strings = {"silent", "blocking", "slow"})
    void aTopicThatTakesLongHoldsUpOnlyItself(String kind) throws Exception {
        open(Dialect.POSTGRES);
        CompletableFuture<Void> back = new CompletableFuture<>();
        ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
        open.push(timer::shutdown);
        open.push(() -> back.complete(null));
        server = message -> {
            CompletableFuture<Void> answer = back.thenRun(() -> { });
            if (kind.equals("slow")) {
                timer.schedule(() -> answer.complete(null), 200, TimeUnit.MILLISECONDS);
            }
            return kind.equals("silent") ? answer : CompletableFuture.completedFuture(answer.join());
        };
        write(6000, i -> to("stuck").orderKey("k" + i % 2000));
        healthyMessagesLeave();
        back.complete(null);
        allLeaveOnceAndInOrder();
    }

    @Test
    void aSendWithoutAnAnswerIsRepeatedAfterTheLease() throws Exception {
        open(Dialect.H2);
        outbox = closing(builder().lease(Duration.ofSeconds(3)).build());
        server = message -> new CompletableFuture<>();
        write(2, i -> to("orders").orderKey("k"));
        outbox.start();
        await(() -> outbox.failures() > 0);
        allLeaveOnceAndInOrder();
    }

    @Test
    void aLateCommitBehindTheCursorIsFound() throws Exception {
        open(Dialect.POSTGRES);
        try (Connection late = pool.getConnection()) {
            late.setAutoCommit(false);
            outbox.send(late, to("orders").tag("healthy").build());
            write(3000, i -> to("missing"));
            healthyMessagesLeave();
            late.commit();
        }
        await(() -> healthy.get() == 301);
    }

    @Test
    void topicsShareNeitherAnOutageNorTheLaneOfAnId() throws Exception {
        open(Dialect.H2);
        assertFalse(outbox.sendOrKeep(to("missing").id("order-7").build()));
        assertFalse(outbox.sendOrKeep(to("missing").build()));
        assertEquals(1, outbox.failures(), "the second message is kept at once");
        assertTrue(outbox.sendOrKeep(to("orders").tag("healthy").build()));
        write(1, i -> to("orders").tag("healthy").id("order-7"));
        outbox.start();
        await(() -> healthy.get() == 2);
    }

    @Test
    void aThreadSurvivesErrorsAndInterrupts() throws Exception {
        open(Dialect.H2);
        write(3, i -> to("orders").orderKey("k"));
        AtomicInteger faults = new AtomicInteger();
        database = Database.of((DataSource) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {DataSource.class}, (self, method, args) -> {
            if (Thread.currentThread().getName().startsWith("metaq-outbox") && faults.incrementAndGet() <= 3) {
                Thread.currentThread().interrupt();
                throw new NoClassDefFoundError("of the driver");
            }
            return method.invoke(pool, args);
        }));
        server = message -> {
            throw new StackOverflowError();
        };
        outbox = closing(builder().threads(1).build().start());
        await(() -> outbox.failures() > 1);
        allLeaveOnceAndInOrder();
    }
}
