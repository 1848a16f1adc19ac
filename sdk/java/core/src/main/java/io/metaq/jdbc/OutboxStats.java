package io.metaq.jdbc;

import java.time.Duration;

/** How much an outbox holds. */
public final class OutboxStats {
    private final long waiting;
    private final long refused;
    private final Duration age;

    OutboxStats(long waiting, long refused, Duration age) {
        this.waiting = waiting;
        this.refused = refused;
        this.age = age;
    }

    /** The number of messages that are still to be sent, including those that wait for another attempt. */
    public long waiting() {
        return waiting;
    }

    /** The number of messages that were set aside. The column problem says why. */
    public long refused() {
        return refused;
    }

    /** The age of the oldest waiting message by the database's clock, or zero if none waits. */
    public Duration age() {
        return age;
    }
}
