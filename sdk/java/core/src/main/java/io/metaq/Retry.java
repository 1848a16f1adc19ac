package io.metaq;

import java.time.Duration;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

/** A wrapped listener throws it to say when its message is to come again. The cause goes with the retry and the dead letter. */
public final class Retry extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final long millis;

    private Retry(long millis, @Nullable Throwable cause) {
        super(millis < 0 ? "no retry" : "retry in " + millis + " ms", cause, false, false);
        this.millis = millis;
    }

    /** Has the message come again after a delay. */
    public static Retry after(Duration delay) {
        return after(delay, null);
    }

    /** Has the message come again after a delay, with the cause as its error. */
    public static Retry after(Duration delay, @Nullable Throwable cause) {
        return new Retry(Math.max(delay.toMillis(), 1), cause);
    }

    /** Has the message come again at a time, or at once if the time has passed. */
    public static Retry at(Instant time) {
        return at(time, null);
    }

    /** Has the message come again at a time, with the cause as its error. */
    public static Retry at(Instant time, @Nullable Throwable cause) {
        return after(Duration.between(Instant.now(), time), cause);
    }

    /** Makes the message a dead letter at once. */
    public static Retry never(@Nullable Throwable cause) {
        return new Retry(-1, cause);
    }

    long millis() {
        return millis;
    }
}
