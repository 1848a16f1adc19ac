package metaq.matrix;

import io.metaq.jdbc.Dialect;
import io.metaq.jdbc.JdbcOnce;
import io.metaq.jdbc.Outbox;
import io.metaq.junit.MetaQExtension;
import io.metaq.spring.OutboxTemplate;
import java.time.Duration;
import java.util.EnumMap;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import javax.sql.DataSource;
import metaq.matrix.SetUp.Db;
import metaq.matrix.SetUp.Engine;
import metaq.matrix.SetUp.Relays;
import metaq.matrix.SetUp.Sources;
import org.awaitility.Awaitility;
import org.springframework.aop.Advisor;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.autoconfigure.data.jpa.JpaRepositoriesAutoConfiguration;
import org.springframework.boot.autoconfigure.orm.jpa.HibernateJpaAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.context.annotation.ImportCandidates;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.support.GenericApplicationContext;

/** A Spring Boot application with databases and a topic of its own, with or without the starter. */
final class App implements AutoCloseable {
    static final int PATIENCE_MILLIS = 60_000;

    final String name = "app-" + UUID.randomUUID();
    final SetUp setUp;
    final boolean library;
    final Map<Db, Schema> schemas = new EnumMap<>(Db.class);
    ConfigurableApplicationContext context;
    Deliveries deliveries;
    private final Map<Db, Store> stores = new EnumMap<>(Db.class);
    private final Map<String, Trace> traces = new ConcurrentHashMap<>();

    @EnableAutoConfiguration(exclude = {HibernateJpaAutoConfiguration.class, JpaRepositoriesAutoConfiguration.class})
    static class Main {
    }

    App(SetUp setUp, boolean library) {
        this.setUp = setUp;
        this.library = library;
    }

    void start(MetaQExtension server, Set<Listener> listeners) {
        server.run("topic", "create", name, "--queues", "1");
        for (Db db : setUp.databases()) {
            schemas.put(db, new Schema(setUp));
            if (!setUp.hasRelay(db)) { // a migration tool gives all databases the tables, so a wrong send does not fail by itself
                Dialect dialect = setUp.engine() == Engine.POSTGRES ? Dialect.POSTGRES : Dialect.MYSQL;
                Outbox.schema(dialect, "metaq_outbox").forEach(schemas.get(db).observer::execute);
                JdbcOnce.schema(dialect, "metaq_dedup").forEach(schemas.get(db).observer::execute);
            }
        }
        SpringApplicationBuilder builder = new SpringApplicationBuilder(Main.class).registerShutdownHook(false)
            .initializers((GenericApplicationContext beans) -> register(beans, listeners))
            .properties("spring.main.banner-mode=off", "app.name=" + name, "app.side=" + (library ? "with" : "without"),
                "rocketmq.name-server=" + server.address(), "rocketmq.producer.group=" + name, "rocketmq.producer.send-message-timeout=" + PATIENCE_MILLIS);
        if (!library) {
            builder.properties("spring.autoconfigure.exclude=" + ImportCandidates.load(AutoConfiguration.class, null).getCandidates().stream()
                .filter(type -> type.startsWith("io.metaq.")).collect(Collectors.joining(",")));
        } else if (setUp.relays() == Relays.LISTED) {
            builder.properties("metaq.data-sources=" + (setUp.sources() == Sources.TWO ? "first,second" : "first"));
        }
        context = builder.run();
        stores.put(Db.FIRST, new Store(setUp, "first", context));
        stores.put(Db.SECOND, setUp.sources() == Sources.TWO ? new Store(setUp, "second", context) : store(Db.FIRST));
        deliveries = new Deliveries(this);
    }

    private void register(GenericApplicationContext beans, Set<Listener> listeners) {
        beans.getBeanFactory().registerSingleton("app", this);
        DataSource first = schemas.get(Db.FIRST).pool;
        Store.register(setUp, "first", setUp.sources() == Sources.ROUTING ? new Tenants(first, schemas.get(Db.SECOND).pool) : first, beans);
        if (setUp.sources() == Sources.TWO) {
            Store.register(setUp, "second", schemas.get(Db.SECOND).pool, beans);
        }
        beans.registerBean(Phase.Events.class);
        beans.registerBean(Advisor.class, Tenants::aspect);
        for (Attribute attribute : Attribute.values()) {
            beans.registerBean(attribute.name(), attribute.service());
        }
        listeners.forEach(listener -> beans.registerBean(listener.name(), listener.type()));
    }

    Store store(Db db) {
        return stores.get(db);
    }

    Trace trace() {
        Trace trace = new Trace();
        traces.put(Integer.toString(trace.id), trace);
        return trace;
    }

    Trace trace(String id) {
        return traces.get(id);
    }

    void call(Attribute service, Runnable work) {
        context.getBean(service.name(), Attribute.Service.class).call(work);
    }

    /** Without the library nothing is sent: the rows of that application say whether a message is due. */
    void send(Trace trace) {
        trace.reachedSend = true;
        try {
            if (library) {
                context.getBean(OutboxTemplate.class).send("out", Integer.toString(trace.id));
            }
        } catch (RuntimeException e) {
            trace.sendError = e;
        }
    }

    /** Completes the traces. No message can arrive after the outbox is empty. */
    void collect(Inbox inbox) throws Exception {
        if (library) {
            await("an empty outbox", () -> context.getBean(Outbox.class).stats().waiting() == 0);
            inbox.read().stream().map(traces::get).filter(Objects::nonNull).forEach(trace -> trace.messages++);
        }
        schemas.forEach((db, schema) -> {
            await("the return of all connections", () -> !schema.pool.isRunning() || schema.pool.getHikariPoolMXBean().getActiveConnections() == 0);
            schema.observer.query("SELECT trace, label FROM effect WHERE trace > 0 ORDER BY label", row -> {
                trace(row.getString(1)).rows.add(row.getString(2) + "@" + db);
            });
        });
    }

    static void await(String what, Callable<Boolean> condition) {
        Awaitility.await(what).dontCatchUncaughtExceptions().pollInterval(Duration.ofMillis(5)).atMost(Duration.ofMillis(PATIENCE_MILLIS)).until(condition);
    }

    @Override
    public void close() {
        if (context != null) {
            context.close();
        }
        schemas.values().forEach(Schema::close);
    }
}
