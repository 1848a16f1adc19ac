package metaq.test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import com.zaxxer.hikari.HikariDataSource;
import io.metaq.OutgoingMessage;
import io.metaq.jdbc.Database;
import io.metaq.jdbc.Dialect;
import io.metaq.junit.MetaQExtension;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** A server for each class of tests, and for each test its names, databases and clients. scripts/with-databases names the databases. */
@Timeout(180)
abstract class Rig {
    @RegisterExtension
    static MetaQExtension metaq = new MetaQExtension("message-delay-levels=1s 1s 1s");

    /** Of the test's topic, group and schema. */
    final String name = "t" + UUID.randomUUID().toString().replace("-", "");
    final Deque<AutoCloseable> open = new ArrayDeque<>();
    @TempDir
    Path folder;

    <T extends AutoCloseable> T closing(T resource) {
        open.push(resource);
        return resource;
    }

    @AfterEach
    void close() throws Exception {
        metaq.start();
        while (!open.isEmpty()) {
            open.pop().close();
        }
    }

    static String variable(String name) {
        return Objects.requireNonNull(System.getenv(name), name + " is not set: use test/java/run");
    }

    HikariDataSource pool(Dialect dialect) throws SQLException {
        if (dialect == Dialect.H2) {
            return closing(Sql.pool("jdbc:h2:mem:" + name));
        }
        if (dialect == Dialect.SQLITE) {
            return closing(Sql.pool("jdbc:sqlite:" + folder.resolve("db") + "?transaction_mode=immediate&busy_timeout=60000&journal_mode=wal"));
        }
        boolean postgres = dialect == Dialect.POSTGRES;
        String host = variable(postgres ? "METAQ_TEST_POSTGRES" : "METAQ_TEST_MYSQL").replaceAll(".*(127[0-9.]+:\\d+).*", "$1");
        String url = postgres ? "jdbc:postgresql://" + host + "/postgres?user=postgres&currentSchema=%s" : "jdbc:mariadb://" + host + "/%s?user=root";
        try (Connection connection = DriverManager.getConnection(String.format(url, postgres ? "public" : ""))) {
            Sql.update(connection, "CREATE SCHEMA " + name);
        }
        return closing(Sql.pool(String.format(url, name)));
    }

    Client client(String kind, int retries) {
        metaq.run("topic", "create", name, "--queues", "2", "--dedup", "unique-key");
        metaq.run("group", "create", name, "--retry-max", Integer.toString(retries));
        return closing(Client.of(kind, metaq.address()));
    }

    OutgoingMessage.Builder message(String body) {
        return OutgoingMessage.builder(name, body);
    }

    /** The bodies in the test's topic, queue by queue. */
    List<String> stored() {
        String bodies = metaq.run("message", "get", "--topic", name, "--count", "1000", "--from", "earliest", "--raw", "--terminator", " ").trim();
        return bodies.isEmpty() ? Collections.emptyList() : Arrays.asList(bodies.split(" "));
    }

    JsonObject deadLetter() throws Exception {
        AtomicReference<JsonArray> letters = new AtomicReference<>();
        await(() -> letters.updateAndGet(last -> JsonParser.parseString(metaq.run("dead-letter", "list", "--group", name, "--output", "json"))
            .getAsJsonArray()).size() > 0);
        assertEquals(1, letters.get().size());
        return letters.get().get(0).getAsJsonObject();
    }

    static long number(Database database, String sql) throws SQLException {
        AtomicLong result = new AtomicLong();
        database.transaction(connection -> result.set(Sql.number(connection, sql)));
        return result.get();
    }

    /** The class's timeout ends a wait that never succeeds. */
    static void await(Callable<Boolean> condition) throws Exception {
        while (!condition.call()) {
            new CountDownLatch(1).await(50, TimeUnit.MILLISECONDS);
        }
    }

    static void assertContains(String text, String... parts) {
        for (String part : parts) {
            assertTrue(text.contains(part), text);
        }
    }
}
