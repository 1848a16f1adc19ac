package io.metaq.jdbc;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.metaq.InvalidMessageException;
import io.metaq.MetaQException;
import io.metaq.OutgoingMessage;
import io.metaq.bodies.FolderStore;
import io.metaq.bodies.LargeBodies;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.util.Arrays;
import java.util.Base64;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Compares the formats with those of the Go client, whose tests write the file. */
class FormatsTest {
    private static JsonElement vectors(String name) throws IOException {
        return JsonParser.parseString(new String(Files.readAllBytes(Paths.get("../../vectors/formats.json")), StandardCharsets.UTF_8))
            .getAsJsonObject().get(name);
    }

    private static byte[] bytes(JsonObject vector, String name) {
        return Base64.getDecoder().decode(vector.get(name).getAsString());
    }

    private static List<String> strings(JsonElement array) {
        return array.getAsJsonArray().asList().stream().map(JsonElement::getAsString).collect(Collectors.toList());
    }

    @Test
    void rows() throws IOException {
        for (JsonElement element : vectors("rows").getAsJsonArray()) {
            JsonObject row = element.getAsJsonObject();
            OutgoingMessage message = EntryFormat.decode(bytes(row, "data"));
            assertEquals(row.get("id").getAsString(), message.id());
            assertArrayEquals(bytes(row, "body"), message.body());
            message.properties().forEach((name, value) -> assertEquals(row.getAsJsonObject("properties").get(name).getAsString(), value));
            assertEquals(row.get("lane").getAsLong(), EntryFormat.lane(message));
            assertArrayEquals(bytes(row, "data"), EntryFormat.encode(message));
            if (row.has("order_key")) {
                assertEquals(row.get("queue_of_12").getAsInt(), message.queueAmong(12));
            }
        }
    }

    @Test
    void aDamagedRowIsRefusedOrRead() throws IOException {
        Random random = new Random(1);
        int refused = 0;
        for (int i = 0; i < 20_000; i++) {
            byte[] data = EntryFormat.encode(OutgoingMessage.builder("t", "body").id("A").key("k").property("p", "v").delayLevel(2).build());
            data[random.nextInt(data.length)] = (byte) random.nextInt();
            try {
                EntryFormat.decode(Arrays.copyOf(data, random.nextBoolean() ? data.length : random.nextInt(data.length)));
            } catch (InvalidMessageException e) {
                refused++;
            }
        }
        assertTrue(refused > 10_000);
    }

    @Test
    void schemasAndKeys() throws IOException {
        for (Dialect dialect : new Dialect[] {Dialect.POSTGRES, Dialect.MYSQL, Dialect.SQLITE}) {
            JsonObject schemas = vectors("schemas").getAsJsonObject().getAsJsonObject(dialect.name());
            assertEquals(strings(schemas.get("outbox")), Outbox.schema(dialect, "app.t"));
            assertEquals(strings(schemas.get("dedup")), JdbcOnce.schema(dialect, "app.t"));
            assertEquals(strings(schemas.get("offsets")), Offsets.schema(dialect, "app.t"));
        }
        vectors("dedup_keys").getAsJsonObject().asMap().forEach((work, row) -> assertEquals(row.getAsString(), JdbcOnce.rowKey(Dialect.SQLITE, work)));
    }

    @Test
    void bodies(@TempDir Path folder) throws IOException {
        for (JsonElement element : vectors("bodies").getAsJsonArray()) {
            Files.write(folder.resolve("A1"), bytes(element.getAsJsonObject(), "stored"));
            byte[] reference = element.getAsJsonObject().get("reference").toString().getBytes(StandardCharsets.UTF_8);
            assertEquals(String.join("", Collections.nCopies(2000, "large ")),
                new String(LargeBodies.open(new FolderStore(folder), reference), StandardCharsets.UTF_8));
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"no reference=[]", "no file name={ref:'../secret',size:1}", "is gone={ref:'old',size:1}", "should have 2={ref:'one',size:2}",
        "WithBodyStore={size:1,pieces:[]}", "cannot be read={ref:'one',size:1,flag:769}"})
    void aBadReferenceNamesItsCause(String textAndReference, @TempDir Path folder) throws IOException {
        String[] parts = textAndReference.split("=");
        Files.write(folder.resolve("one"), new byte[1]);
        String text = assertThrows(MetaQException.class, () -> LargeBodies.open(new FolderStore(folder), parts[1].getBytes(StandardCharsets.UTF_8)))
            .getMessage();
        assertTrue(text.contains(parts[0]), text);
    }
}
