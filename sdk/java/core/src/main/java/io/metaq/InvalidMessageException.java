package io.metaq;

import org.jspecify.annotations.Nullable;

/** Says that a message will never be accepted, however often it is sent. */
public final class InvalidMessageException extends MetaQException {
    private static final long serialVersionUID = 1;

    /** Creates an exception whose text names the rule that the message breaks. */
    public InvalidMessageException(String message) {
        super(message);
    }

    /** Creates an exception for a refusal by the client or the server, which is the cause. */
    public InvalidMessageException(@Nullable String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
