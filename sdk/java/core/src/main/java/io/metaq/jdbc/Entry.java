package io.metaq.jdbc;

import io.metaq.InvalidMessageException;
import org.jspecify.annotations.Nullable;

/** A row of an outbox that a relay has taken, and what has become of it. */
final class Entry {
    final long seq;
    final long lane;
    final String topic;
    final int attempts;
    final byte[] data;

    boolean sent;
    boolean pending; // the send has begun, and has no answer yet
    boolean postponed; // the row was next in its lane when the batch's time was over
    @Nullable Throwable problem;

    Entry(long seq, long lane, String topic, int attempts, byte[] data) {
        this.seq = seq;
        this.lane = lane;
        this.topic = topic;
        this.attempts = attempts;
        this.data = data;
    }

    /** It will never be accepted, so it is not tried again. Its lane waits until somebody deletes or retries it. */
    boolean refused() {
        return problem instanceof InvalidMessageException;
    }

    /** The row needs no further attempt. */
    boolean done() {
        return sent || refused();
    }
}
