package metaq.test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.metaq.Retry;
import io.metaq.jdbc.Outbox;
import io.metaq.junit.MetaQExtension;
import io.metaq.spring.OutboxTemplate;
import io.metaq.spring.ProcessOnce;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.RequestCallback;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.spring.annotation.ConsumeMode;
import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.apache.rocketmq.spring.core.RocketMQReplyListener;
import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.SmartLifecycle;
import org.springframework.context.annotation.Import;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.messaging.support.MessageBuilder;
import org.springframework.transaction.annotation.Isolation;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/** The starter beside rocketmq-spring-boot-starter. */
@Timeout(180)
class StarterTest {
    private static final BlockingQueue<String> CALLS = new LinkedBlockingQueue<>();
    private static final String NO_DATABASE = "spring.autoconfigure.exclude=org.springframework.boot.autoconfigure.jdbc.DataSourceAutoConfiguration,"
        + "org.springframework.boot.jdbc.autoconfigure.DataSourceAutoConfiguration";

    @RegisterExtension
    final MetaQExtension metaq = new MetaQExtension();
    @TempDir
    Path folder;

    private ConfigurableApplicationContext start(Class<?> listener, String... properties) {
        CALLS.clear();
        metaq.run("topic", "create", "orders", "--queues", "1");
        return new SpringApplicationBuilder(Application.class, listener).properties("rocketmq.name-server=" + metaq.address(), "rocketmq.producer.group=shop",
            "spring.main.web-application-type=none", "spring.main.banner-mode=off", "logging.level.root=error").properties(properties).run();
    }

    private static String postgres() throws SQLException {
        String url = "jdbc:postgresql://" + System.getenv("METAQ_TEST_POSTGRES").replaceAll(".*@|/.*", "") + "/postgres?user=postgres";
        String schema = "t" + UUID.randomUUID().toString().replace("-", "");
        try (Connection connection = DriverManager.getConnection(url); Statement statement = connection.createStatement()) {
            statement.execute("CREATE SCHEMA " + schema + " CREATE TABLE effects (size INTEGER)");
        }
        return "spring.datasource.url=" + url + "&currentSchema=" + schema;
    }

    /** The interface of health indicators differs between releases. */
    private static String health(ConfigurableApplicationContext context) throws ReflectiveOperationException {
        Object indicator = context.getBean("metaqHealthIndicator");
        return indicator.getClass().getInterfaces()[0].getMethod("health").invoke(indicator).toString();
    }

    private static void await(Callable<Boolean> condition) throws Exception {
        while (!condition.call()) {
            new CountDownLatch(1).await(50, TimeUnit.MILLISECONDS);
        }
    }

    private static double count(ConfigurableApplicationContext context, String result) {
        return context.getBean(MeterRegistry.class).get("metaq.listener.messages").tags("group", "billing", "result", result).functionCounter().count();
    }

    @Test
    void outboxOnceBodiesAndRetriesWorkTogether() throws Exception {
        try (ConfigurableApplicationContext context = start(Billing.class, postgres(), "metaq.bodies.folder=" + folder, "metaq.outbox.max-age=0s")) {
            OutboxTemplate outbox = context.getBean(OutboxTemplate.class);
            TransactionTemplate transactions = context.getBean(TransactionTemplate.class);
            Object large = MessageBuilder.withPayload(String.join("", Collections.nCopies(5 << 20, "x"))).setHeader("KEYS", "order-1").build();
            assertThrows(IllegalStateException.class, () -> outbox.send("orders", "without a transaction"));
            transactions.executeWithoutResult(status -> {
                outbox.send("orders", "rolled back");
                status.setRollbackOnly();
            });
            transactions.executeWithoutResult(status -> outbox.send("orders:paid", large));
            await(() -> count(context, "processed") == 1);
            transactions.executeWithoutResult(status -> outbox.send("orders:paid", large));
            await(() -> count(context, "duplicate") == 1);
            assertEquals(1, count(context, "failed"));
            assertEquals(Collections.singletonList(5 << 20), context.getBean(JdbcTemplate.class).queryForList("SELECT size FROM effects", Integer.class));

            transactions.executeWithoutResult(status -> outbox.sendDelayed("orders", "bad", Duration.ofMillis(10)));
            await(() -> metaq.run("dead-letter", "list", "--group", "billing").contains("java.lang.NumberFormatException: bad"));
            await(() -> health(context).startsWith("UP {waiting=0, refused=0"));
            metaq.kill();
            transactions.executeWithoutResult(status -> outbox.send("orders", "waits"));
            await(() -> health(context).startsWith("DOWN {waiting=1"));
            assertEquals(1, context.getBean(MeterRegistry.class).get("metaq.outbox.waiting").gauge().value());
            metaq.start();
        }
    }

    @Test
    void aFileAndRedisNeedNoDatabase() throws Exception {
        String redis = System.getenv("METAQ_TEST_REDIS");
        try (ConfigurableApplicationContext context = start(Mailer.class, NO_DATABASE, "metaq.outbox.file=" + folder.resolve("outbox"),
            "metaq.once.store=redis", "metaq.once.prefix=" + UUID.randomUUID(), "spring.redis.url=" + redis, "spring.data.redis.url=" + redis)) {
            for (String body : new String[] {"a", "a", "b"}) {
                context.getBean(Outbox.class).sendOrKeep(context.getBean(OutboxTemplate.class).message("orders", body).id(body).orderKey("k").build());
            }
            assertEquals("ab", CALLS.take() + CALLS.take());
            assertEquals("{\"n\":1}", new String(context.getBean(OutboxTemplate.class).message("orders", Collections.singletonMap("n", 1)).build().body(),
                StandardCharsets.UTF_8));
        }
    }

    @Test
    void processOnceWithoutAStoreStopsTheStart() {
        assertRefused("has @ProcessOnce, which needs a store", () -> start(Mailer.class, NO_DATABASE));
    }

    private static void assertRefused(String text, Runnable action) {
        Throwable cause = assertThrows(RuntimeException.class, action::run);
        while (cause.getCause() != null) {
            cause = cause.getCause();
        }
        assertTrue(cause.getMessage().contains(text), cause.getMessage());
    }

    @ParameterizedTest
    @ValueSource(classes = {NoListener.class, OnMethod.class})
    void anAnnotationThatNothingWrapsStopsTheStart(Class<?> bean) throws SQLException {
        String database = postgres();
        assertRefused(bean == OnMethod.class ? "would be ignored there" : "the starter does not wrap it", () -> start(bean, database));
    }

    @Test
    void anUnknownDataSourceStopsTheStart() throws SQLException {
        String database = postgres();
        assertRefused("are [dataSource]", () -> start(Mailer.class, database, "metaq.data-sources=billing"));
    }

    @Test
    void theRelayFollowsTheLifeCycle() throws Exception {
        try (ConfigurableApplicationContext context = start(Mailer.class, postgres(), "rocketmq.consumer.listeners.mailer.orders=false")) {
            Outbox outbox = context.getBean(Outbox.class);
            assertTrue(outbox.isRunning());
            SmartLifecycle relay = context.getBean("metaqRelay", SmartLifecycle.class);
            relay.stop();
            assertFalse(outbox.isRunning());
            TransactionTemplate transactions = context.getBean(TransactionTemplate.class);
            transactions.executeWithoutResult(status -> TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                @Override
                public void afterCompletion(int outcome) {
                    context.getBean(OutboxTemplate.class).send("orders", "late");
                }
            }));
            assertEquals(1, outbox.stats().waiting());
            context.start();
            await(() -> outbox.sent() == 1);
        }
    }

    @Test
    void anOutboxInAFileSaysThatItJoinsNoTransaction() throws Exception {
        try (ConfigurableApplicationContext context = start(Mailer.class, postgres(), "metaq.outbox.file=" + folder.resolve("outbox"))) {
            assertRefused("cannot join that of a database: use sendOrKeep", () -> context.getBean(TransactionTemplate.class)
                .executeWithoutResult(status -> context.getBean(OutboxTemplate.class).send("orders", "a")));
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"jdbc", "redis"})
    void aRepeatedRequestGetsTheSameReply(String store) throws Exception {
        String redis = System.getenv("METAQ_TEST_REDIS");
        try (ConfigurableApplicationContext context = start(Quotes.class, postgres(), "metaq.once.store=" + store, "metaq.once.prefix=" + UUID.randomUUID(),
            "spring.redis.url=" + redis, "spring.data.redis.url=" + redis, "replay=2")) {
            for (int i = 0; i < 2; i++) {
                Message request = new Message("orders", "", "quote-1", new byte[1]);
                byte[] reply = ask(context.getBean(RocketMQTemplate.class).getProducer(), request);
                assertEquals("{\"级别\":\"serializable\"}", new String(reply, StandardCharsets.UTF_8));
            }
            assertEquals(1, CALLS.size());
            if ("jdbc".equals(store)) { // expired rows go although no message comes
                JdbcTemplate jdbc = context.getBean(JdbcTemplate.class);
                assertEquals(3, jdbc.update("UPDATE metaq_dedup SET until = 1 WHERE work LIKE 'quotes-2%'"));
                assertEquals(1, jdbc.update("UPDATE metaq_dedup_reply SET until = 1"));
                await(() -> jdbc.queryForList("SELECT work FROM metaq_dedup UNION SELECT work FROM metaq_dedup_reply").isEmpty());
            }
        }
    }

    /** The synchronous requests of client 5.3.2 do not wait for the reply. */
    private static byte[] ask(DefaultMQProducer producer, Message request) throws Exception {
        CompletableFuture<Message> reply = new CompletableFuture<>();
        producer.request(request, (queues, message, argument) -> queues.get(0), null, new RequestCallback() {
            @Override
            public void onSuccess(Message message) {
                reply.complete(message);
            }

            @Override
            public void onException(Throwable e) {
                reply.completeExceptionally(e);
            }
        }, 120_000);
        return reply.get().getBody();
    }

    /** Each delivery takes a second connection. With 20 threads and no bound, all wait for the pool. */
    @Test
    void listenersLeaveRoomInThePoolAndKeepTheIsolationOfAService() throws Exception {
        try (ConfigurableApplicationContext context = start(Audit.class, postgres())) {
            context.getBean(RocketMQTemplate.class).getProducer()
                .send(IntStream.range(0, 40).mapToObj(i -> new Message("orders", new byte[1])).collect(Collectors.toList()), 60_000);
            await(() -> count(context, "processed") + count(context, "failed") >= 40);
            assertEquals(0, count(context, "failed"));
            assertEquals(Collections.nCopies(40, "serializable"), new ArrayList<>(CALLS));
            assertTrue(context.getBean(Audit.class).most.get() <= 4);
        }
    }

    @Test
    void anIdeKnowsTheProperties() throws IOException {
        Path jar = Paths.get("../../../sdk/java/spring/target/classes/META-INF/spring-configuration-metadata.json");
        assertTrue(new String(Files.readAllBytes(jar), StandardCharsets.UTF_8).contains("\"metaq.outbox.poll-interval\""));
    }

    @EnableAutoConfiguration
    static class Application {
    }

    @ProcessOnce
    static class NoListener {
    }

    static class OnMethod {
        @ProcessOnce
        public void book() {
        }
    }

    @ProcessOnce(key = "KEYS", name = "quotes-${replay}")
    @RocketMQMessageListener(topic = "orders", consumerGroup = "quotes")
    static class Quotes implements RocketMQReplyListener<String, Map<String, String>> {
        @Autowired
        JdbcTemplate jdbc;

        @Override
        @Transactional(isolation = Isolation.SERIALIZABLE)
        public Map<String, String> onMessage(String body) {
            CALLS.add(body);
            return Collections.singletonMap("级别", jdbc.queryForObject("SHOW transaction_isolation", String.class));
        }
    }

    static class Ledger {
        @Autowired
        JdbcTemplate jdbc;

        @Transactional(isolation = Isolation.SERIALIZABLE, timeout = 120)
        public String isolation() {
            return jdbc.queryForObject("SHOW transaction_isolation", String.class);
        }

        @Transactional(propagation = Propagation.REQUIRES_NEW)
        public void audit() {
            jdbc.update("INSERT INTO effects VALUES (1)");
        }
    }

    @Import(Ledger.class)
    @ProcessOnce
    @RocketMQMessageListener(topic = "orders", consumerGroup = "billing")
    static class Audit implements RocketMQListener<String> {
        final AtomicInteger running = new AtomicInteger();
        final AtomicInteger most = new AtomicInteger();
        @Autowired
        Ledger ledger;

        @Override
        public void onMessage(String body) {
            CALLS.add(ledger.isolation());
            most.accumulateAndGet(running.incrementAndGet(), Math::max);
            ledger.audit();
            running.decrementAndGet();
        }
    }

    @ProcessOnce(key = "KEYS")
    @RocketMQMessageListener(topic = "orders", consumerGroup = "billing")
    static class Billing implements RocketMQListener<String> {
        private final JdbcTemplate jdbc;

        Billing(JdbcTemplate jdbc) {
            this.jdbc = jdbc;
        }

        @Override
        public void onMessage(String body) {
            jdbc.update("INSERT INTO effects VALUES (?)", body.length());
            if (body.length() < 10) {
                throw Retry.never(new NumberFormatException(body));
            }
            if (CALLS.isEmpty() && CALLS.add("first")) {
                throw Retry.after(Duration.ofMillis(10));
            }
        }
    }

    @ProcessOnce
    @RocketMQMessageListener(topic = "orders", consumerGroup = "mailer", consumeMode = ConsumeMode.ORDERLY)
    static class Mailer implements RocketMQListener<String> {
        @Override
        public void onMessage(String body) {
            CALLS.add(body);
        }
    }
}
