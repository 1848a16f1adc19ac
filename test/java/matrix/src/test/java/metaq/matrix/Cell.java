package metaq.matrix;

import static org.junit.jupiter.api.Assertions.assertTrue;

import io.metaq.MetaQException;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.springframework.transaction.TransactionException;

/** Code that runs in the applications without and with the library, and the check that compares their traces. */
record Cell(String name, Function<App, List<Trace>> play, BiFunction<List<Trace>, List<Trace>, Outcome> check) {
    enum Outcome {
        ONE_EFFECT,
        /** The application without the library has none either, as after a rollback. */
        NO_EFFECT,
        /** The application's own rules commit the work of a failed delivery, or the listener has no ProcessOnce. */
        REPEATED_AS_WITHOUT,
        CLEAR_ERROR,
        WRONG
    }

    static Cell of(String name, BiConsumer<App, Trace> play, BiFunction<Trace, Trace, Outcome> check) {
        return new Cell(name, app -> {
            Trace trace = app.trace();
            play.accept(app, trace);
            return List.of(trace);
        }, (without, with) -> check.apply(without.get(0), with.get(0)));
    }

    /** A clear error: its class, and a pattern that its text contains. */
    record Refusal(Class<? extends Throwable> type, String text) {
        static final Refusal NO_TRANSACTION = new Refusal(IllegalStateException.class, "transaction");
        static final Refusal NO_RELAY = new Refusal(IllegalStateException.class, "data.source");
        static final Refusal AMBIGUOUS = new Refusal(IllegalStateException.class, "several");
        static final Refusal READ_ONLY = new Refusal(RuntimeException.class, "read.only");
        static final Refusal NOT_COMMITTED = new Refusal(MetaQException.class, "roll|commit|abort");
        static final Refusal LATE_TENANT = new Refusal(RuntimeException.class, "routing");
        static final Refusal PROPAGATION = new Refusal(TransactionException.class, "propagation|savepoint");

        boolean matches(Throwable error) {
            return type.isInstance(error) && String.valueOf(error.getMessage()).matches("(?is).*(" + text + ").*");
        }

        Outcome check(Throwable error) {
            assertTrue(matches(error), () -> "expected " + type.getSimpleName() + " about " + text + ", but got " + error);
            return Outcome.CLEAR_ERROR;
        }
    }
}
