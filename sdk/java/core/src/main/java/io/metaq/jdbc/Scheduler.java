package io.metaq.jdbc;

import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;

/**
 * Chooses the rows of each batch with two cursors, as the Go package outbox does. The front cursor reads new messages. It moves past rows that cannot
 * be sent, and does not read them again. The sweep, which the manual calls the retry scan, reads those rows periodically: it retries them, probes topics
 * that are down, and finds rows that were committed late. While both cursors have work, each gets half of a thread's time. Times are of System.nanoTime.
 */
final class Scheduler {
    private static final int MARGIN = 1000; // the front cursor stays before the newest numbers, whose transactions may be open
    private static final long SECOND = TimeUnit.SECONDS.toNanos(1);
    private static final long SEARCH_NANOS = SECOND / 10; // of the sweep, between two looks at the front
    private static final long LONGEST_REST = TimeUnit.MILLISECONDS.toNanos(OutboxTable.LONGEST_PAUSE);
    private static final int REST_FACTOR = 9; // times as long as a sweep has worked without success

    private final OutboxTable table;
    private final Topics topics;

    private long oldest = Long.MAX_VALUE; // guarded by this
    private volatile long front; // 0 if at most a few set-aside rows are behind the cursor
    private volatile long surveyDue = System.nanoTime();

    // Written under the lock sweeping.
    private final ReentrantLock sweeping = new ReentrantLock();
    private volatile long sweepDue = System.nanoTime();
    private volatile long sweepEnd; // 0 between sweeps
    private long sweepTurn = System.nanoTime();
    private long sweepBegan;
    private long cursor;
    private long windowEnd;
    private boolean draining; // the last batch of the window has had success
    private long wasted;

    Scheduler(OutboxTable table, Topics topics) {
        this.table = table;
        this.topics = topics;
    }

    /** Sends a batch for each cursor that has one, and returns the nanoseconds for which the thread has no work. */
    long pass(Batches batches) {
        survey();
        Filter filter = topics.forFront();
        filter.after = front;
        boolean busy = !batches.send(filter, OutboxTable.BATCH).isEmpty();
        if (front == 0 && sweepEnd == 0 && topics.isEmpty() || !sweeping.tryLock()) {
            return busy ? 0 : Long.MAX_VALUE;
        }
        try {
            long start = System.nanoTime();
            if (start - sweepDue >= 0 && (!busy || start - sweepTurn >= 0)) {
                sweep(batches, start);
                sweepTurn = 2 * System.nanoTime() - start;
            }
            return busy ? 0 : sweepDue - System.nanoTime();
        } finally {
            sweeping.unlock();
        }
    }

    /** Has the next pass move the front cursor. */
    void surveySoon() {
        surveyDue = System.nanoTime();
    }

    /** Once a second, moves the front cursor to the first row that awaits its first attempt. */
    private synchronized void survey() {
        if (System.nanoTime() - surveyDue < 0) {
            return;
        }
        long[] bounds = table.bounds();
        if (bounds[1] == 0) {
            topics.clear();
        }
        boolean flowing = bounds[0] > oldest && front == 0 && topics.isEmpty();
        oldest = bounds[0];
        long limit = flowing ? 0 : Math.max(bounds[1] - MARGIN, 0);
        Filter filter = topics.forFront();
        filter.untriedOnly = true;
        filter.after = Math.max(front, oldest - 1);
        while (filter.after < limit) {
            filter.upTo = table.windowEnd(filter.after, limit);
            Entry first = table.first(filter);
            limit = first == null ? limit : first.seq - 1;
            filter.after = filter.upTo;
        }
        front = limit > 0 && limit >= oldest && limit >= table.bounds()[0] ? limit : 0; // other threads have deleted rows meanwhile
        surveyDue = System.nanoTime() + SECOND;
    }

    /** Continues the sweep until it has sent one batch or its time is over. */
    private void sweep(Batches batches, long start) {
        if (sweepEnd == 0) {
            Filter skipped = topics.forFront();
            sweepEnd = skipped.skip.isEmpty() && skipped.skipRetries.isEmpty() ? front : table.bounds()[1];
            sweepBegan = start;
            cursor = 0;
            windowEnd = 0;
            wasted = 0;
        }
        boolean searching = true;
        while (searching && cursor < sweepEnd && System.nanoTime() - start < SEARCH_NANOS) {
            searching = step(batches);
        }
        wasted += draining ? 0 : System.nanoTime() - start;
        if (cursor >= sweepEnd) {
            sweepEnd = 0;
            sweepDue = System.nanoTime() + (topics.endSweep(sweepBegan) ? 0 : Math.min(Math.max(REST_FACTOR * wasted, SECOND), LONGEST_REST));
        }
    }

    /** Sends a batch of the current window, or else moves behind the window and returns true. */
    private boolean step(Batches batches) {
        if (cursor == windowEnd) {
            windowEnd = table.windowEnd(cursor, sweepEnd);
        }
        Filter filter = topics.forSweep();
        filter.after = cursor;
        filter.upTo = windowEnd;
        int size = OutboxTable.BATCH;
        if (!draining) {
            Entry first = table.first(filter);
            if (first == null) {
                cursor = windowEnd;
                return true;
            }
            size = topics.isDown(first.topic) ? Topics.DOWN_AFTER : size;
        }
        List<Entry> entries = batches.send(filter, size);
        if (entries.isEmpty() && !draining) { // others have the slots
            sweepDue = System.nanoTime() + SEARCH_NANOS;
        }
        draining = entries.stream().anyMatch(Entry::done);
        return false;
    }

    interface Batches {
        /** Takes, sends and settles at most so many rows. */
        List<Entry> send(Filter filter, int size);
    }
}
