package io.metaq.jdbc;

import io.metaq.Sender;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Sends the entries of one lease: lanes side by side, each in order. Each topic calls the sender on a thread of its own, because a sender may block.
 * A batch ends after a second, because other topics need its slots. Sends that take longer stay pending.
 */
final class Batch {
    private static final long START_NANOS = TimeUnit.MILLISECONDS.toNanos(500); // no send begins later
    private static final long WAIT_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final Sender sender;
    private final ExecutorService callers;
    private final BooleanSupplier running;
    private final Runnable onLateAnswer;
    private final long began = System.nanoTime();
    private final long leaseNanos;

    // Guarded by this.
    private final Map<String, Deque<Deque<Entry>>> ready = new HashMap<>(); // by topic: the lanes whose next entry may leave
    private final Map<String, Future<?>> calling = new HashMap<>();
    private final Set<Entry> inFlight = new HashSet<>();
    private final Map<Entry, @Nullable Throwable> answers = new LinkedHashMap<>();
    private boolean ended;

    /** After the deadline, which is of System.nanoTime, another relay may soon have the same entries. */
    Batch(Sender sender, ExecutorService callers, long deadline, BooleanSupplier running, Runnable onLateAnswer) {
        this.sender = sender;
        this.callers = callers;
        this.leaseNanos = deadline - began;
        this.running = running;
        this.onLateAnswer = onLateAnswer;
    }

    /** Fills in the outcomes. Entries behind a failed one get none. */
    synchronized void send(List<Entry> entries) {
        Map<Long, Deque<Entry>> lanes = new LinkedHashMap<>();
        entries.forEach(entry -> lanes.computeIfAbsent(entry.lane, lane -> new ArrayDeque<>()).add(entry));
        lanes.values().forEach(this::offer);
        await(WAIT_NANOS);
        ended = true;
        ready.values().forEach(waiting -> waiting.forEach(lane -> lane.element().postponed = true));
        ready.clear();
        inFlight.forEach(entry -> entry.pending = true);
        collect();
    }

    /** Waits until all sends are answered, the deadline has come, or the batch has reached an age. */
    synchronized void await(long ageNanos) {
        long limit = Math.min(ageNanos, leaseNanos);
        while (!isQuiet() && age() < limit) {
            try {
                TimeUnit.NANOSECONDS.timedWait(this, limit - age());
            } catch (InterruptedException e) {
                continue; // only Relay.stop ends a relay's thread
            }
        }
    }

    /** Returns the entries that have got their outcome since the last call. At the deadline, all pending sends fail. */
    synchronized List<Entry> collect() {
        if (age() >= leaseNanos) {
            inFlight.forEach(entry -> answers.put(entry, new TimeoutException("no answer came within the outbox's lease")));
            inFlight.clear();
            calling.values().forEach(call -> call.cancel(true));
        }
        answers.forEach((entry, problem) -> {
            entry.pending = false;
            entry.sent = problem == null;
            entry.problem = problem;
        });
        List<Entry> answered = new ArrayList<>(answers.keySet());
        answers.clear();
        return answered;
    }

    synchronized boolean isCollected() {
        return inFlight.isEmpty() && answers.isEmpty();
    }

    private long age() {
        return System.nanoTime() - began;
    }

    private boolean isQuiet() {
        return inFlight.isEmpty() && calling.isEmpty();
    }

    private void offer(Deque<Entry> lane) {
        String topic = lane.element().topic;
        ready.computeIfAbsent(topic, t -> new ArrayDeque<>()).add(lane);
        calling.computeIfAbsent(topic, t -> callers.submit(() -> {
            for (Deque<Entry> next = begin(t); next != null; next = begin(t)) {
                call(next.remove(), next);
            }
        }));
    }

    private synchronized @Nullable Deque<Entry> begin(String topic) {
        Deque<Deque<Entry>> waiting = ready.get(topic); // null after the batch has ended
        Deque<Entry> lane = waiting != null && running.getAsBoolean() && age() < Math.min(START_NANOS, leaseNanos) ? waiting.poll() : null;
        if (lane == null) {
            calling.remove(topic);
            notifyIfQuiet();
        } else {
            inFlight.add(lane.element());
        }
        return lane;
    }

    private void call(Entry entry, Deque<Entry> rest) {
        try {
            sender.send(EntryFormat.decode(entry.data))
                .whenComplete((done, e) -> answer(entry, rest, e instanceof CompletionException && e.getCause() != null ? e.getCause() : e));
        } catch (Throwable e) {
            answer(entry, rest, e);
        }
        Thread.interrupted(); // an interrupt must not fail the next send too
    }

    private synchronized void answer(Entry entry, Deque<Entry> rest, @Nullable Throwable problem) {
        if (!inFlight.remove(entry)) {
            return;
        }
        answers.put(entry, problem);
        if (ended) {
            onLateAnswer.run();
        } else if (!rest.isEmpty() && problem == null) {
            offer(rest);
        }
        notifyIfQuiet();
    }

    private void notifyIfQuiet() {
        if (isQuiet()) {
            notifyAll();
        }
    }
}
