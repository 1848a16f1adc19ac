package io.metaq;

import org.jspecify.annotations.Nullable;

/**
 * A failure of these libraries. Its text names the cause, and what to do.
 *
 * <p>{@code io.metaq.xa.MetaQException} is not a subclass, because metaq-xa does not depend on metaq-core. Code that uses both libraries has to catch
 * both classes.
 */
public class MetaQException extends RuntimeException {
    private static final long serialVersionUID = 1;

    /** Creates an exception whose text says what has failed, and what to do. */
    public MetaQException(String message) {
        super(message);
    }

    /** Creates an exception for an underlying failure, such as an SQLException. The cause's text is not appended. */
    public MetaQException(@Nullable String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
