package io.metaq;

import org.jspecify.annotations.Nullable;

/** A received message and its listener, as the adapters of the clients give them to a {@link Processor}. Applications do not need this interface. */
public interface Delivery {
    /** The ID that the producer has given the message. A retry keeps the ID. */
    String id();

    /** The topic that the message was sent to, also for a retry. With null, keys are not scoped by topic. */
    default @Nullable String topic() {
        return null;
    }

    /** How often the message was delivered before. */
    default int retries() {
        return 0;
    }

    /** The name of the message's broker, or null if the client does not tell. */
    @Nullable String shard();

    /** Null if there is none. The message's keys are the property KEYS. */
    @Nullable String property(String name);

    /** The body as it was received, which for a large body is its reference. */
    byte[] body();

    /**
     * Calls the listener, and tells whether it has succeeded.
     *
     * @param largeBody that replaces the reference in the message, or null
     */
    boolean deliver(byte @Nullable [] largeBody);
}
