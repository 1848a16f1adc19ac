package io.metaq;

import java.util.concurrent.CancellationException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/**
 * What a message is known by in a {@link Once}. Every key has the record NAME/KEY, which all versions of the libraries read. A key that is scoped by
 * topic also has NAME@TOPIC/KEY, and the marker NAME@/KEY. Without the marker, NAME/KEY counts for all topics.
 */
public final class OnceKey {
    private final String name;
    private final String key;
    private final @Nullable String topic;
    private final String canonicalKey;

    OnceKey(String name, String key, @Nullable String topic, String canonicalKey) {
        if (key.isEmpty()) {
            throw new IllegalArgumentException("the key is empty, so all messages without one would count as the same");
        }
        this.name = name;
        this.key = key;
        this.topic = topic;
        this.canonicalKey = canonicalKey;
    }

    /** A key that is unique across topics, such as a generated message ID. The name is usually the consumer group. */
    public static OnceKey of(String name, String key) {
        return new OnceKey(name, key, null, key);
    }

    /** A key that is unique within its topic, such as the number of a payment. */
    public static OnceKey inTopic(String name, String topic, String key) {
        return new OnceKey(name, key, topic, key);
    }

    /** The name of the consumers that share the work. */
    public String name() {
        return name;
    }

    /** The key as the message has it. */
    public String key() {
        return key;
    }

    /** Whether the same key in another topic is another message. */
    public boolean isScoped() {
        return topic != null;
    }

    /** The record which says that NAME/KEY does not count for all topics. */
    public OnceKey marker() {
        return of(name + "@", key);
    }

    /** The record that belongs to this message alone. */
    public OnceKey own() {
        return topic == null ? this : of(name + "@" + topic, canonicalKey);
    }

    /** Runs work with the records of this key, in a store that knows only single records. The result is false if the work was done already. */
    boolean runIn(Once store, Runnable work) {
        if (topic == null) {
            return store.run(name, key, work);
        }
        AtomicBoolean first = new AtomicBoolean();
        boolean newKey = store.run(name, key, () -> {
            first.set(own().runIn(store, work));
            marker().runIn(store, () -> { });
        });
        return newKey ? first.get() : marker().isRecordedIn(store) && own().runIn(store, work);
    }

    private boolean isRecordedIn(Once store) {
        try {
            return !runIn(store, () -> {
                throw new CancellationException(); // leaves no record
            });
        } catch (CancellationException e) {
            return false;
        }
    }

    /** The text NAME/KEY. */
    @Override
    public String toString() {
        return name + "/" + key;
    }
}
