package metaq.test;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.metaq.Retry;
import io.metaq.junit.MetaQExtension;
import io.metaq.spring.OutboxOperations;
import io.micrometer.core.instrument.MeterRegistry;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.messaging.Message;
import org.springframework.messaging.support.MessageBuilder;
import org.springframework.transaction.support.TransactionTemplate;

/** For each test, a schema and a server that demands keys. The user "writer" may only send, and the user "reader" may only consume. */
@Timeout(180)
abstract class StackRig {
    static final BlockingQueue<String> CALLS = new LinkedBlockingQueue<>();

    private final String secret = UUID.randomUUID().toString();
    private final String schema = "t" + UUID.randomUUID().toString().replace("-", "");
    private final String url = "jdbc:postgresql://" + System.getenv("METAQ_TEST_POSTGRES").replaceAll(".*@|/.*", "") + "/postgres?user=postgres";

    @RegisterExtension
    final MetaQExtension metaq = new MetaQExtension("message-delay-levels=1s 1s 1s", "require-authentication=true",
        "initial-user={\"username\":\"admin\",\"password\":\"" + secret + "\"}");
    @TempDir
    Path folder;
    ConfigurableApplicationContext context;
    final List<String> properties = new ArrayList<>();

    @BeforeEach
    void prepare() throws Exception {
        CALLS.clear();
        Files.write(folder.resolve("secret"), secret.getBytes(StandardCharsets.UTF_8));
        sql("CREATE SCHEMA " + schema + " CREATE TABLE effects (body TEXT UNIQUE DEFERRABLE INITIALLY DEFERRED)");
        set("", "address=" + metaq.address(), "writer=" + user("writer --pub *"), "reader=" + user("reader --sub * --group *"), "logging.level.root=error",
            "metaq.bodies.folder=" + Files.createDirectory(folder.resolve("bodies")));
        set("spring.", "main.web-application-type=none", "main.banner-mode=off", "datasource.url=" + url + "&currentSchema=" + schema,
            "datasource.hikari.minimum-idle=1");
    }

    @AfterEach
    void close() throws SQLException {
        if (context != null) {
            context.close();
        }
        sql("DROP SCHEMA " + schema + " CASCADE");
    }

    private void sql(String text) throws SQLException {
        try (Connection connection = DriverManager.getConnection(url); Statement statement = connection.createStatement()) {
            statement.execute(text);
        }
    }

    private String user(String arguments) {
        return run("access user add --role service --output json " + arguments).replaceAll("(?s).*\"secret\\w*\": *\"([^\"]+)\".*", "$1");
    }

    String run(String command) {
        List<String> arguments = new ArrayList<>(Arrays.asList(command.split(" ")));
        Collections.addAll(arguments, "--access-key", "admin", "--secret-key-file", folder.resolve("secret").toString());
        return metaq.run(arguments.toArray(new String[0]));
    }

    void topics(String... names) {
        Arrays.stream(names).forEach(name -> run("topic create " + name + " --queues 1"));
    }

    void set(String prefix, String... settings) {
        Arrays.stream(settings).forEach(setting -> properties.add(prefix + setting));
    }

    void start(Class<?>... beans) {
        context = new SpringApplicationBuilder(Application.class).sources(beans).properties(properties.toArray(new String[0])).run();
    }

    void assertNoStart(String cause, Class<?>... beans) {
        assertContains(NestedExceptionUtils.getMostSpecificCause(assertThrows(RuntimeException.class, () -> start(beans))).getMessage(), cause);
    }

    void commit(Consumer<OutboxOperations> sends) {
        context.getBean(TransactionTemplate.class).executeWithoutResult(status -> sends.accept(context.getBean(OutboxOperations.class)));
    }

    /** Sends the bodies in order, each with itself as its key. */
    void send(String destination, String... bodies) {
        commit(outbox -> Arrays.stream(bodies).forEach(body -> outbox.sendOrderly(destination, keyed(body, body), "one")));
    }

    static Message<Object> keyed(Object payload, String key) {
        return MessageBuilder.withPayload(payload).setHeader("KEYS", key).build();
    }

    static String large() {
        return String.join("", Collections.nCopies(5 << 20, "x"));
    }

    String effects() {
        return String.join(" ", context.getBean(JdbcTemplate.class).queryForList("SELECT body FROM effects ORDER BY body", String.class));
    }

    /** The bodies in a topic, without the quotes that some releases of Spring Cloud Stream put around a string. */
    String stored(String topic) {
        return run("message get --topic " + topic + " --count 100 --from earliest --raw --terminator ,").trim().replace("\"", "");
    }

    String deadLetters(String group) {
        return run("dead-letter list --output json --group " + group);
    }

    double count(String group, String result) {
        return context.getBean(MeterRegistry.class).get("metaq.listener.messages").tags("group", group, "result", result).functionCounter().count();
    }

    /** The interface of health indicators differs between releases. */
    String health() throws ReflectiveOperationException {
        Object indicator = context.getBean("metaqHealthIndicator");
        return indicator.getClass().getInterfaces()[0].getMethod("health").invoke(indicator).toString();
    }

    static void await(Callable<Boolean> condition) throws Exception {
        while (!condition.call()) {
            new CountDownLatch(1).await(100, TimeUnit.MILLISECONDS);
        }
    }

    static void assertContains(String text, String part) {
        assertTrue(text.contains(part), text);
    }

    /** The body of a message says how its work ends. */
    static class Work {
        private final JdbcTemplate jdbc;
        private volatile Instant due;

        Work(JdbcTemplate jdbc) {
            this.jdbc = jdbc;
        }

        void perform(String body) {
            String name = body.length() > 100 ? Integer.toString(body.length()) : body;
            boolean first = !CALLS.contains(name);
            CALLS.add(name);
            jdbc.update("INSERT INTO effects VALUES (?)", name);
            if ("never".equals(body)) {
                throw Retry.never(new NumberFormatException("no price"));
            } else if ("broken".equals(body) || "flaky".equals(body) && first) {
                throw new ArithmeticException(body);
            } else if ("uncommitted".equals(body) && first) {
                jdbc.update("INSERT INTO effects VALUES (?)", name); // the commit fails
            } else if ("later".equals(body) && first) {
                due = Instant.now().plusMillis(3500);
                throw Retry.at(due, new IllegalStateException("no stock"));
            } else if ("later".equals(body) && Instant.now().plusMillis(2).isBefore(due)) {
                jdbc.update("INSERT INTO effects VALUES ('early')");
            }
        }
    }

    @EnableAutoConfiguration
    static class Application {
        @Bean
        Work work(JdbcTemplate jdbc) {
            return new Work(jdbc);
        }
    }
}
