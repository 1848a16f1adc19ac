package metaq.test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.metaq.InvalidMessageException;
import io.metaq.OutgoingMessage;
import io.metaq.jdbc.Database;
import io.metaq.jdbc.Dialect;
import io.metaq.jdbc.Outbox;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What an outgoing message may contain. */
class MessageTest extends Rig {
    @ParameterizedTest
    @ValueSource(strings = {"classic", "grpc"})
    void aTagMayHaveABlank(String kind) throws Exception {
        Database database = Database.of(pool(Dialect.SQLITE));
        Outbox outbox = closing(Outbox.builder(database, client(kind, 0).sender()).build().createTables().start());
        database.transaction(connection -> outbox.send(message("x").tag("order paid").build()));
        await(() -> !stored().isEmpty());
        assertContains(metaq.run("message", "get", "--topic", name, "--from", "earliest", "--output", "json"), "\"order paid\"");
    }

    @Test
    void errorsStateTheRule() {
        assertRefused(message("x").id("a b"), "the ID is \"a b\": it must not be empty or contain a blank");
        assertRefused(message("x").key("a b"), "a key is \"a b\": it must not be empty or contain a blank");
        for (String tag : new String[] {"", "a|b", "a\1", "a\2"}) {
            assertRefused(message("x").tag(tag), "it must not be empty or contain |, U+0001 or U+0002");
        }
        assertRefused(message("x").orderKey(""), "the order key is \"\": it must not be empty");
        assertRefused(message("x").property("p", ""), "the property p is \"\": it must not be empty");
        assertRefused(message("x").delayLevel(-1), "it must not be negative");
        assertEquals(0, message("x").delayLevel(1).delay(Duration.ofSeconds(1)).build().delayLevel());
        assertEquals(0, message("x").delay(Duration.ofSeconds(1)).delayLevel(1).build().deliverAt());
    }

    private static void assertRefused(OutgoingMessage.Builder message, String text) {
        assertContains(assertThrows(InvalidMessageException.class, message::build).getMessage(), text);
    }
}
