package io.metaq.bodies;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.metaq.Hashes;
import io.metaq.InvalidMessageException;
import io.metaq.MetaQException;
import io.metaq.OutgoingMessage;
import io.metaq.Sender;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.NoSuchFileException;
import java.util.Arrays;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** A sender that puts bodies above a threshold into a store, and sends references in their place. The format is that of MetaQ's Go client. */
public final class LargeBodies implements Sender {
    /** Marks a message whose body is a reference. */
    public static final String PROPERTY = "METAQ_BODY";
    private static final int MAX_BYTES = 256 << 20;
    private static final Pattern PLAIN_NAME = Pattern.compile("[\\w-][\\w.-]{0,254}");

    private final Sender next;
    private final BodyStore store;
    private final long threshold;

    /**
     * Wraps a sender. A send of more than 256 MiB to the store fails with {@link InvalidMessageException}.
     *
     * @param next sends the small messages and the references
     * @param store must be the store that the consumers read
     * @param thresholdBytes the size of the largest body that stays in its message
     */
    public LargeBodies(Sender next, BodyStore store, long thresholdBytes) {
        this.next = Objects.requireNonNull(next, "next");
        this.store = Objects.requireNonNull(store, "store");
        this.threshold = thresholdBytes;
    }

    /** Stores a large body on the caller's thread. */
    @Override
    public CompletableFuture<Void> send(OutgoingMessage message) {
        try {
            return next.send(message.body().length > threshold ? replaceBody(store, message) : message);
        } catch (MetaQException e) {
            CompletableFuture<Void> failed = new CompletableFuture<>();
            failed.completeExceptionally(e);
            return failed;
        }
    }

    @Override
    public CompletableFuture<Void> report(String retryTopic, @Nullable String shard, Map<String, String> properties) {
        return next.report(retryTopic, shard, properties);
    }

    static OutgoingMessage replaceBody(BodyStore store, OutgoingMessage message) {
        int size = message.body().length;
        if (size > MAX_BYTES) {
            throw new InvalidMessageException("the body has " + size + " bytes, the limit is " + MAX_BYTES + ": split it");
        }
        JsonObject reference = new JsonObject();
        reference.addProperty("id", message.id());
        reference.addProperty("size", size);
        try {
            // A Go relay that repeats this message stores it compressed, under the bare ID.
            reference.addProperty("ref", store.put(message.id() + ".plain", message.body()));
        } catch (IOException e) {
            throw new MetaQException("the body of message " + message.id() + " cannot be stored in " + store + ": " + e, e);
        }
        return message.withBody(reference.toString().getBytes(StandardCharsets.UTF_8)).property(PROPERTY, Integer.toString(size)).build();
    }

    /** A name that every file system and service keeps as it is. */
    static String plainName(String name) {
        return PLAIN_NAME.matcher(name).matches() ? name : Hashes.sha256(name);
    }

    /**
     * Returns the body that a reference stands for.
     *
     * @param store null if the application has none
     * @param reference the body of a message that has {@link #PROPERTY}
     * @throws MetaQException if there is no store, the reference is malformed, or the body is gone or unreadable
     */
    public static byte[] open(@Nullable BodyStore store, byte[] reference) {
        String name;
        int size;
        int flag;
        try {
            JsonObject fields = JsonParser.parseString(new String(reference, StandardCharsets.UTF_8)).getAsJsonObject();
            name = fields.has("ref") ? fields.get("ref").getAsString() : null;
            size = fields.has("size") ? fields.get("size").getAsInt() : -1;
            flag = fields.has("flag") ? fields.get("flag").getAsInt() : 0;
        } catch (RuntimeException e) {
            throw new MetaQException("the message has the property " + PROPERTY + ", but its body is no reference: its producer must not set that", e);
        }
        if (name == null) {
            throw new MetaQException("the large body lies in the topic METAQ_BODIES, which only the Go client reads: give the producer WithBodyStore");
        }
        if (store == null) {
            throw new MetaQException("the large body lies in a folder or bucket: name that by Processor.Builder.bodies, or metaq.bodies.* in Spring Boot");
        }
        return read(store, name, size, flag);
    }

    private static byte[] read(BodyStore store, String name, int size, int flag) {
        try (InputStream in = store.get(name)) {
            byte[] stored = readAll(in, size);
            if (stored.length != size) {
                throw new IOException("it has " + stored.length + " bytes, and should have " + size + ": have it sent again");
            }
            if (!Decompression.isNeeded(flag)) {
                return stored;
            }
            try (InputStream plain = Decompression.open(new ByteArrayInputStream(stored), flag)) {
                return readAll(plain, size);
            }
        } catch (NoSuchFileException e) {
            throw new MetaQException("the large body " + name + " is gone from " + store
                + ": restore it or have it sent again, and keep bodies longer than the server keeps messages", e);
        } catch (IOException e) {
            throw new MetaQException("the large body " + name + " cannot be read from " + store + ": " + e.getMessage(), e);
        }
    }

    private static byte[] readAll(InputStream in, int expected) throws IOException {
        byte[] buffer = new byte[Math.max(0, Math.min(expected, MAX_BYTES))];
        int length = 0;
        for (int next = in.read(); next >= 0; next = in.read()) { // a single byte tells whether the buffer has to grow
            if (length == MAX_BYTES) {
                throw new IOException("it has more than " + MAX_BYTES + " bytes, which is the limit");
            }
            if (length == buffer.length) {
                buffer = Arrays.copyOf(buffer, Math.min(2 * length + 4096, MAX_BYTES));
            }
            buffer[length++] = (byte) next;
            length += Math.max(in.read(buffer, length, Math.min(buffer.length - length, 1 << 20)), 0);
        }
        return length == buffer.length ? buffer : Arrays.copyOf(buffer, length);
    }
}
