package metaq.matrix;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;

/** What one call or one delivery has done. Rows and messages are filled in after the outbox is empty. */
final class Trace {
    private static final AtomicInteger IDS = new AtomicInteger();

    final int id = IDS.incrementAndGet();
    /** What the application's code has observed. */
    final List<String> notes = new CopyOnWriteArrayList<>();
    /** Committed rows, as LABEL@DATABASE. */
    final List<String> rows = new ArrayList<>();
    final List<String> replies = new CopyOnWriteArrayList<>();
    /** The code of the listener. */
    volatile Runnable work;
    boolean reachedSend;
    RuntimeException sendError;
    int messages;
    boolean acknowledged;
    /** The delay level or the milliseconds until a failed message comes again. */
    long pause;
    /** The exception that the delivery has logged or thrown. */
    Throwable failure;
    /** The exception has reached the client, which keeps it out of the application's log. */
    boolean escaped;
    int rowsAtReply;
    int batchSize;

    /** Notes an exception of the code, and goes on. */
    void attempt(Runnable code) {
        try {
            code.run();
        } catch (RuntimeException e) {
            notes.add(e.getClass().getSimpleName());
        }
    }

    boolean committed(String label) {
        return rows.stream().anyMatch(row -> row.startsWith(label + "@"));
    }
}
