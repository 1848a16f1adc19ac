package io.metaq.xa;

import org.jspecify.annotations.Nullable;

/**
 * A send or receive has failed. It is unchecked, so that a container rolls the transaction back.
 *
 * <p>The class does not extend {@code io.metaq.MetaQException}, because metaq-xa does not depend on metaq-core. Code that uses both libraries has to
 * catch both classes.
 */
public final class MetaQException extends RuntimeException {
    private static final long serialVersionUID = 1;

    MetaQException(String message, @Nullable Throwable cause) {
        super(cause == null ? message : message + ": " + cause, cause);
    }
}
