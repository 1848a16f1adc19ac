package io.metaq.spring;

import io.metaq.MetaQException;
import io.metaq.OnceKey;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The state of one delivery to a listener with {@link ProcessOnce}. */
final class OnceCall {
    final List<OnceKey> keys;
    /** Whether the listener's method was reached. An aspect or a filter of the application may skip the method. */
    boolean started;
    /** Whether the listener's method is running, which may call itself through its proxy. */
    boolean running;
    boolean duplicate;
    /** How many messages have a committed record. */
    int committed;
    /** What the listener has returned, or for a duplicate what it returned the first time. */
    byte @Nullable [] reply;
    @Nullable Throwable failure;

    OnceCall(List<OnceKey> keys) {
        this.keys = keys;
    }

    /** How many messages were processed. It throws if the listener has reported a success that is not recorded. */
    int processed() {
        if (!started) {
            return keys.size();
        }
        if (committed == 0 && !duplicate) {
            throw notCommitted(failure);
        }
        return committed;
    }

    static MetaQException notCommitted(@Nullable Throwable cause) {
        return new MetaQException("the listener has returned, but the record of @ProcessOnce is rolled back, so the message comes again; do not catch the"
            + " exception of transactional code or set rollback-only, or give that code REQUIRES_NEW" + (cause == null ? "" : ": " + cause), cause);
    }
}
