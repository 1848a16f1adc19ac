package io.metaq.jdbc;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** What a relay knows of the topics that have lately failed or been slow, and which of their rows the cursors of {@link Scheduler} therefore skip. */
final class Topics {
    /** A topic is down after so many first attempts have failed in a row. Retries do not count: a few keys may fail again and again. */
    static final int DOWN_AFTER = 32;
    private static final int RETRIES_PER_SWEEP = 500; // that fail in a row
    private static final int MAX_PENDING = 500;
    private static final int SLOW_BELOW = 100; // messages in a batch that has run out of time
    private static final int SLOW_AFTER = 3; // such batches in a row
    private static final int SLOW_PER_SWEEP = 10;
    private static final int BACKLOG_FROM = 200; // messages of one topic in a batch
    private static final int MAX_TOPICS = 5000; // each takes up to four arguments of a statement
    private static final long MEMORY_NANOS = TimeUnit.MILLISECONDS.toNanos(2 * OutboxTable.LONGEST_PAUSE);

    private final Map<String, State> states = new HashMap<>();

    /** Notes the outcomes of a batch, and tells whether any topic has had trouble. A pending send counts as a failure until it succeeds. */
    synchronized boolean record(List<Entry> batch) {
        if (states.isEmpty() && batch.stream().allMatch(Entry::done)) {
            return false;
        }
        boolean any = false;
        for (List<Entry> entries : batch.stream().collect(Collectors.groupingBy(entry -> entry.topic)).values()) {
            boolean trouble = entries.stream().anyMatch(Topics::isStuck);
            State state = trouble ? troubled(entries.get(0).topic) : states.get(entries.get(0).topic);
            if (state != null) {
                state.record(entries);
            }
            any |= trouble;
        }
        return any;
    }

    private static boolean isStuck(Entry entry) {
        return entry.pending || entry.postponed || entry.problem != null && !entry.refused();
    }

    /** Notes the outcome of a send that was pending. */
    synchronized void recordLate(Entry entry) {
        State state = states.get(entry.topic);
        if (state != null) {
            state.pending = Math.max(state.pending - 1, 0);
            if (entry.sent) {
                state.succeed();
            }
        }
    }

    /** Notes the outcome of a send past the table. */
    synchronized void recordDirect(String topic, boolean sent) {
        if (!sent) {
            troubled(topic).outage = true;
        } else if (states.containsKey(topic)) {
            states.get(topic).succeed();
        }
    }

    private State troubled(String topic) {
        State state = states.getOrDefault(topic, new State());
        state.troubledAt = System.nanoTime();
        if (states.size() < MAX_TOPICS) {
            states.put(topic, state);
        }
        return state;
    }

    /** A direct send has failed, and nothing has succeeded since. */
    synchronized boolean hasOutage(String topic) {
        State state = states.get(topic);
        return state != null && state.outage && System.nanoTime() - state.troubledAt < MEMORY_NANOS;
    }

    synchronized boolean isDown(String topic) {
        return states.containsKey(topic) && states.get(topic).isDown();
    }

    synchronized boolean isEmpty() {
        return states.isEmpty();
    }

    synchronized void clear() {
        states.clear();
    }

    synchronized Filter forFront() {
        Filter filter = new Filter();
        states.forEach((topic, state) -> {
            if (state.isDown() || state.slowBatches >= SLOW_AFTER || state.pending >= MAX_PENDING) {
                filter.skip.add(topic);
            } else if (state.cycleBegan != null) {
                filter.skipRetries.add(topic);
            }
        });
        return filter;
    }

    synchronized Filter forSweep() {
        Filter filter = new Filter();
        states.forEach((topic, state) -> {
            if (state.probed || state.slowInSweep >= SLOW_PER_SWEEP || state.pending >= MAX_PENDING) {
                filter.skip.add(topic);
            } else if (state.failedRetries >= RETRIES_PER_SWEEP) {
                filter.skipRetries.add(topic);
            } else if (state.cycleBegan != null) {
                filter.overdue.put(topic, TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - state.cycleBegan));
            }
        });
        return filter;
    }

    /** Gives each topic a new share of attempts, and tells whether a slow topic has used up its last share. */
    synchronized boolean endSweep(long began) {
        states.values().removeIf(state -> state.pending == 0 && began - state.troubledAt > MEMORY_NANOS);
        boolean more = false;
        for (State state : states.values()) {
            more |= state.slowInSweep >= SLOW_PER_SWEEP;
            if (state.failedRetries < RETRIES_PER_SWEEP) {
                state.cycleBegan = null;
            }
            state.probed = false;
            state.failedRetries = 0;
            state.slowInSweep = 0;
        }
        return more;
    }

    private static final class State {
        long troubledAt;
        boolean outage;
        int pending;
        long failedFirsts;
        long slowBatches;
        // Set if one sweep does not reach all failed lanes. The next sweeps retry only the lanes that were due then, so that each has its turn.
        @Nullable Long cycleBegan;

        // Of the current sweep.
        boolean probed; // the topic is still down
        long failedRetries;
        int slowInSweep;

        boolean isDown() {
            return failedFirsts >= DOWN_AFTER;
        }

        void succeed() {
            if (isDown()) {
                failedRetries = 0;
                cycleBegan = null;
            }
            failedFirsts = 0;
            probed = false;
            outage = false;
        }

        void record(List<Entry> entries) {
            long sent = entries.stream().filter(entry -> entry.sent).count();
            long firsts = entries.stream().filter(entry -> isStuck(entry) && entry.attempts == 0).count();
            long retries = entries.stream().filter(entry -> isStuck(entry) && entry.attempts > 0).count();
            boolean outOfTime = entries.stream().anyMatch(entry -> entry.pending || entry.postponed);
            pending += (int) entries.stream().filter(entry -> entry.pending).count();
            if (sent > 0) {
                succeed();
            } else if (firsts > 0) {
                failedFirsts += firsts;
                probed = isDown();
            }
            if (entries.stream().anyMatch(entry -> entry.sent && entry.attempts > 0)) {
                failedRetries = 0;
            } else if (retries > 0) {
                failedRetries += isDown() || outOfTime ? RETRIES_PER_SWEEP : retries;
            }
            if (failedRetries >= RETRIES_PER_SWEEP && cycleBegan == null) {
                cycleBegan = System.nanoTime();
            }
            if (outOfTime && sent < SLOW_BELOW && sent + firsts > 0) {
                slowBatches++;
                slowInSweep++;
            } else if (firsts >= DOWN_AFTER && sent + firsts >= BACKLOG_FROM) {
                slowBatches++; // a backlog of which a part fails
            } else if (sent > 0) {
                slowBatches = 0;
            }
        }
    }
}
