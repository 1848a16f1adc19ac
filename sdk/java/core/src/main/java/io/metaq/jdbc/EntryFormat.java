package io.metaq.jdbc;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.metaq.InvalidMessageException;
import io.metaq.OutgoingMessage;
import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.Arrays;
import java.util.function.Consumer;

/** A message in the column data, as the Go package outbox writes it: the byte 1, the length of a JSON head as a varint, the head, the body. */
final class EntryFormat {
    private static final byte VERSION = 1;

    private EntryFormat() {
    }

    /** Messages of one lane leave in order. It is the 64-bit FNV-1a hash of topic and order key, or else of the ID. */
    static long lane(OutgoingMessage message) {
        String key = message.orderKey() == null ? "\1" + message.id() : "\0" + message.orderKey();
        long hash = 0xcbf29ce484222325L;
        for (byte b : (message.topic() + key).getBytes(StandardCharsets.UTF_8)) {
            hash = (hash ^ (b & 0xff)) * 0x100000001b3L;
        }
        return hash;
    }

    static byte[] encode(OutgoingMessage message) {
        // Go escapes these three characters, which can only occur within strings.
        byte[] head = head(message).toString().replace("<", "\\u003c").replace(">", "\\u003e").replace("&", "\\u0026").getBytes(StandardCharsets.UTF_8);
        ByteArrayOutputStream out = new ByteArrayOutputStream(6 + head.length + message.body().length);
        out.write(VERSION);
        int length = head.length;
        while (length >= 0x80) {
            out.write(length | 0x80);
            length >>>= 7;
        }
        out.write(length);
        out.write(head, 0, head.length);
        out.write(message.body(), 0, message.body().length);
        return out.toByteArray();
    }

    private static JsonObject head(OutgoingMessage message) {
        JsonObject head = new JsonObject();
        head.addProperty("id", message.id());
        head.addProperty("topic", message.topic());
        if (message.tag() != null) {
            head.addProperty("tag", message.tag());
        }
        if (!message.keys().isEmpty()) {
            JsonArray keys = new JsonArray();
            message.keys().forEach(keys::add);
            head.add("keys", keys);
        }
        if (message.orderKey() != null) {
            head.addProperty("order", message.orderKey());
        }
        if (!message.properties().isEmpty()) {
            JsonObject properties = new JsonObject();
            message.properties().forEach(properties::addProperty);
            head.add("props", properties);
        }
        addUnlessZero(head, "at", message.deliverAt());
        addUnlessZero(head, "level", message.delayLevel());
        addUnlessZero(head, "flag", message.flag());
        return head;
    }

    private static void addUnlessZero(JsonObject head, String name, long value) {
        if (value != 0) {
            head.addProperty(name, value);
        }
    }

    /** Throws {@link InvalidMessageException} for what is damaged, or what a Java client cannot send. */
    static OutgoingMessage decode(byte[] data) {
        if (data.length == 0 || data[0] != VERSION) {
            throw new InvalidMessageException("the row is empty, or was written by a newer version");
        }
        try {
            int at = 1;
            long length = 0;
            do {
                length |= (data[at] & 0x7fL) << 7 * (at - 1);
            } while (data[at++] < 0);
            JsonObject head = JsonParser.parseString(new String(data, at, Math.toIntExact(length), StandardCharsets.UTF_8)).getAsJsonObject();
            return message(head, Arrays.copyOfRange(data, at + (int) length, data.length));
        } catch (InvalidMessageException e) {
            throw e;
        } catch (RuntimeException e) {
            throw new InvalidMessageException("the row is damaged: " + e, e);
        }
    }

    private static OutgoingMessage message(JsonObject head, byte[] body) {
        if (head.has("raw")) {
            throw new InvalidMessageException("a key or property is not UTF-8, which RocketMQ's Java clients cannot send: retry it with the Go relay");
        }
        OutgoingMessage.Builder message = OutgoingMessage.builder(head.get("topic").getAsString(), body).id(head.get("id").getAsString());
        optional(head, "tag", value -> message.tag(value.getAsString()));
        optional(head, "keys", value -> value.getAsJsonArray().forEach(key -> message.key(key.getAsString())));
        optional(head, "order", value -> message.orderKey(value.getAsString()));
        optional(head, "props", value -> value.getAsJsonObject().entrySet().forEach(p -> message.property(p.getKey(), p.getValue().getAsString())));
        optional(head, "at", value -> message.deliverAt(Instant.ofEpochMilli(value.getAsLong())));
        optional(head, "level", value -> message.delayLevel(value.getAsInt()));
        optional(head, "flag", value -> message.flag(value.getAsInt()));
        return message.build();
    }

    private static void optional(JsonObject head, String name, Consumer<JsonElement> use) {
        if (head.has(name)) {
            use.accept(head.get(name));
        }
    }
}
