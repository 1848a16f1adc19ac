package io.metaq.spring;

import io.metaq.Once;
import java.lang.reflect.Method;
import java.util.function.IntSupplier;
import org.jspecify.annotations.Nullable;

/** Records the messages of one listener in a store. */
interface Recorder {
    /** Runs the work for the messages that have no record, and sets the outcome in the call. */
    void record(OnceCall call, Once.BatchWork work);

    /** Has the replies of calls stored and loaded from now on. The result is false if the store has no place for replies. */
    boolean keepReplies();

    /** Whether {@link #record} belongs inside the aspects and the transaction of the listener's method. */
    default boolean joinsListener() {
        return false;
    }

    /** Whether the thread is still in the transaction of the record, which an aspect of the application has begun. */
    default boolean isCommitPending() {
        return false;
    }

    /** Runs a whole delivery, when the store has room for one more. */
    default int admit(IntSupplier delivery) {
        return delivery.getAsInt();
    }

    /** Makes the recorders for stores that take part in Spring's transactions. */
    interface Factory {
        /** The result is null for another kind of store. */
        @Nullable Recorder create(Once once, ProcessOnce annotation, Object bean, @Nullable Method method, String group);
    }
}
