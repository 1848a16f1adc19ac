package io.metaq;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Why an attempt has failed, and when the next one is wanted. It is for the adapters of the clients. */
public final class Failure {
    private static final int MAX_ERROR = 512;
    private static final int MAX_CAUSES = 16; // a chain may be a cycle

    private final List<Integer> indexes;
    private final @Nullable Throwable cause;
    private final long retryMillis;

    /** The exception is null if the listener has returned a failure. */
    Failure(@Nullable Throwable thrown, List<Integer> indexes) {
        this.indexes = Collections.unmodifiableList(new ArrayList<>(indexes));
        Retry retry = null;
        Throwable next = thrown;
        for (int i = 0; i < MAX_CAUSES && next != null && retry == null; i++) {
            retry = next instanceof Retry ? (Retry) next : null;
            next = next.getCause();
        }
        retryMillis = retry == null ? 0 : retry.millis();
        cause = unwrap(retry == null ? thrown : retry.getCause());
    }

    /** Skips wrappers that add no text, as in new RuntimeException(e). */
    private static @Nullable Throwable unwrap(@Nullable Throwable thrown) {
        Throwable t = thrown;
        for (int i = 0; i < MAX_CAUSES && t != null && t.getCause() != null && t.getCause().toString().equals(t.getMessage()); i++) {
            t = t.getCause();
        }
        return t;
    }

    /** The places of the failed messages in their batch, in order; never empty. The messages before the first may be acknowledged. */
    public List<Integer> indexes() {
        return indexes;
    }

    @Nullable Throwable cause() {
        return cause;
    }

    /** The class of the exception, or null. */
    public @Nullable String kind() {
        return cause == null ? null : cause.getClass().getName();
    }

    /** Class and text of the exception on one line, or null. */
    public @Nullable String error() {
        if (cause == null) {
            return null;
        }
        String text = cause.getClass().getName() + (cause.getMessage() == null ? "" : ": " + cause.getMessage());
        return text.substring(0, Math.min(text.length(), MAX_ERROR)).replaceAll("\\p{Cntrl}", " ");
    }

    /** 0 stands for the usual pause, and a negative number for a dead letter. */
    public long retryMillis() {
        return retryMillis;
    }
}
