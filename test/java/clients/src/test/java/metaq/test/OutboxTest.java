package metaq.test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.metaq.InvalidMessageException;
import io.metaq.MetaQException;
import io.metaq.OutgoingMessage;
import io.metaq.Sender;
import io.metaq.classic.Classic;
import io.metaq.grpc.Grpc;
import io.metaq.jdbc.Database;
import io.metaq.jdbc.Dialect;
import io.metaq.jdbc.Offsets;
import io.metaq.jdbc.Outbox;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import javax.sql.DataSource;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The outbox, with each database and client. */
class OutboxTest extends Rig {
    private Outbox outbox(Database database, Sender sender) {
        return closing(Outbox.builder(database, sender).pollInterval(Duration.ofMillis(50)).build().createTables());
    }

    @ParameterizedTest
    @CsvSource({"POSTGRES,classic", "MYSQL,grpc", "SQLITE,classic", "H2,classic"})
    void committedMessagesLeaveOnceAndInOrder(Dialect dialect, String kind) throws Exception {
        Database database = Database.of(pool(dialect));
        Sender sender = client(kind, 0).sender();
        AtomicInteger sends = new AtomicInteger();
        Sender losingAnswers = new Sender() {
            @Override
            public CompletableFuture<Void> send(OutgoingMessage message) {
                return sender.send(message).thenRun(() -> {
                    if (sends.incrementAndGet() % 7 == 0) {
                        throw new IllegalStateException("the answer is lost 😀");
                    }
                });
            }

            @Override
            public CompletableFuture<Void> report(String retryTopic, String shard, Map<String, String> properties) {
                throw new UnsupportedOperationException();
            }
        };
        Outbox outbox = outbox(database, losingAnswers).start();
        outbox(database, losingAnswers).start();
        List<String> ordered = new ArrayList<>();
        for (int i = 0; i < 40; i++) {
            String body = "ordered-" + i;
            ordered.add(body);
            database.transaction(c -> {
                outbox.send(message(body).orderKey("customer").build());
                outbox.send(c, message("any-" + body).build());
            });
            assertThrows(SQLException.class, () -> database.transaction(c -> {
                outbox.send(message("rolled-back").build());
                throw new SQLException("no money");
            }));
        }
        await(() -> outbox.stats().waiting() == 0);
        List<String> stored = stored();
        assertEquals(ordered, stored.stream().filter(body -> body.startsWith("ordered")).collect(Collectors.toList()));
        assertEquals(80, stored.size());
        assertTrue(sends.get() > 80);
    }

    @ParameterizedTest
    @ValueSource(strings = {"classic", "grpc"})
    void whatIsNeverAcceptedHoldsItsKey(String kind) throws Exception {
        Database database = Database.file(folder.resolve("a folder?/outbox"));
        Outbox outbox = outbox(database, client(kind, 0).sender());
        metaq.run("topic", "update", name, "--attribute", "limit.size=8");
        database.transaction(c -> {
            for (String body : new String[] {"damaged", "far-too-long", "fits"}) {
                outbox.send(message(body).id(body).orderKey("customer").build());
            }
            outbox.send(OutgoingMessage.builder(name, new byte[5 << 20]).orderKey("customer").build());
            Sql.update(c, "UPDATE metaq_outbox SET data = x'0105' WHERE id = 'damaged'");
        });
        outbox.start();
        await(() -> outbox.stats().refused() == 1);
        assertFalse(outbox.sendOrKeep(message("last").orderKey("customer").build()));
        database.transaction(c -> Sql.update(c, "DELETE FROM metaq_outbox WHERE id = 'damaged'"));
        await(() -> outbox.stats().refused() == 1);
        assertEquals(Collections.emptyList(), stored());
        assertEquals(3, outbox.stats().waiting());
        metaq.run("topic", "update", name, "--attribute", "limit.size=100");
        assertEquals(1, outbox.retryRefused());
        await(() -> stored().size() == 2 && outbox.stats().refused() == 1);
        assertEquals(Arrays.asList("far-too-long", "fits"), stored());
        assertEquals(1, outbox.stats().waiting());
    }

    @ParameterizedTest
    @ValueSource(strings = {"classic", "grpc"})
    void aFileHoldsMessagesThroughAnOutageAndARestart(String kind) throws Exception {
        Sender sender = client(kind, 0).sender();
        Outbox before = outbox(Database.file(folder.resolve("outbox")), sender).start();
        assertTrue(before.sendOrKeep(message("1").orderKey("k").build()));
        metaq.kill();
        assertFalse(before.sendOrKeep(message("2").orderKey("k").build()));
        before.close();
        metaq.start();
        Outbox after = outbox(Database.file(folder.resolve("outbox")), sender);
        assertFalse(after.sendOrKeep(message("3").orderKey("k").build()), "it must not overtake the one that waits");
        after.start();
        await(() -> after.stats().waiting() == 0);
        assertEquals(Arrays.asList("1", "2", "3"), stored());
    }

    @ParameterizedTest
    @EnumSource
    void badInputNamesItsCure(Dialect dialect) throws Exception {
        DataSource pool = pool(dialect);
        Database database = Database.of(pool);
        Outbox outbox = Outbox.builder(database, Classic.sender(new DefaultMQProducer("unused"))).build();
        OutgoingMessage message = message("x").build();
        assertContains(assertThrows(MetaQException.class, () -> database.transaction(c -> outbox.send(message))).getMessage(), "is missing", "createTables");
        assertContains(assertThrows(IllegalStateException.class, () -> outbox.send(message)).getMessage(), "no transaction");
        try (Connection connection = pool.getConnection()) {
            assertContains(assertThrows(IllegalStateException.class, () -> outbox.send(connection, message)).getMessage(), "begin a transaction");
        }
        assertContains(assertThrows(InvalidMessageException.class, () -> message("x").tag("a|b").build()).getMessage(), "the tag is \"a|b\"");
    }

    @ParameterizedTest
    @ValueSource(strings = {"", ";MODE=PostgreSQL;DATABASE_TO_LOWER=TRUE", ";MODE=MySQL"})
    void eachModeOfH2HoldsAnOutboxAndOffsets(String mode) throws Exception {
        Database database = Database.of(closing(Sql.pool("jdbc:h2:mem:" + name + mode)));
        Outbox outbox = outbox(database, client("classic", 0).sender()).createTables().start();
        Offsets offsets = new Offsets(database, name).createTables().createTables();
        database.transaction(c -> {
            assertEquals(0, offsets.advance(c, name, "shard", 1, 5));
            assertEquals(5, offsets.advance(c, name, "shard", 1, 7));
            outbox.send(OutgoingMessage.builder(name, new byte[2 << 20]).build());
        });
        await(() -> outbox.stats().waiting() == 0);
        assertEquals(1, outbox.sent());
        assertEquals(7, offsets.next(name, "shard", 1));
    }

    @Test
    void messagesOfBothClientsKeepTheirParts() {
        Message classic = new Message("orders", "paid", "a b", new byte[] {1});
        classic.setDelayTimeLevel(3);
        classic.putUserProperty("region", "eu");
        OutgoingMessage one = Classic.outgoing(classic).build();
        OutgoingMessage two = Grpc.outgoing(ClientServiceProvider.loadService().newMessageBuilder().setTopic("orders").setTag("paid").setKeys("a", "b")
            .setBody(new byte[] {1}).addProperty("region", "eu").setMessageGroup("customer").build()).build();
        for (OutgoingMessage m : Arrays.asList(one, two)) {
            assertEquals("orders paid [a, b] {region=eu} 1", m.topic() + " " + m.tag() + " " + m.keys() + " " + m.properties() + " " + m.body()[0]);
        }
        assertEquals(3, one.delayLevel());
        assertEquals("customer", two.orderKey());
    }
}
