package io.metaq.jdbc;

import io.metaq.InvalidMessageException;
import io.metaq.OutgoingMessage;
import io.metaq.Sender;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.LongAdder;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The threads that send the rows of one outbox table. */
final class Relay {
    private static final Logger LOG = LoggerFactory.getLogger(Outbox.class);
    private static final int PASSES_PER_WARNING = 60; // about a minute
    private static final long PERIOD_MILLIS = 10_000;

    private final OutboxTable table;
    private final Sender sender;
    private final long leaseMillis;
    private final long pollMillis;
    private final int threadCount;
    private final Runnable periodic;
    private final AtomicLong periodicDue = new AtomicLong(); // of System.nanoTime
    private final List<Thread> threads = new ArrayList<>();
    private final Semaphore wakeUps = new Semaphore(0);
    private final LongAdder sent = new LongAdder();
    private final LongAdder failures = new LongAdder();
    private volatile CountDownLatch stopped = new CountDownLatch(0); // one for each start, so that a thread that outlasts stop() still ends
    private volatile boolean outage; // the last sends have all failed

    /** One of the threads calls {@code periodic} after each start, and then about every 10 seconds. */
    Relay(OutboxTable table, Sender sender, Duration lease, Duration pollInterval, int threadCount, Runnable periodic) {
        this.table = table;
        this.sender = sender;
        this.leaseMillis = lease.toMillis();
        this.pollMillis = pollInterval.toMillis();
        this.threadCount = threadCount;
        this.periodic = periodic;
    }

    /** Starts the threads, unless they run. */
    synchronized void start() {
        if (isRunning()) {
            return;
        }
        CountDownLatch stop = new CountDownLatch(1);
        stopped = stop;
        periodicDue.set(System.nanoTime());
        for (int i = 0; i < threadCount; i++) {
            Thread thread = new Thread(() -> run(stop), "metaq-outbox-" + i);
            thread.setDaemon(true);
            threads.add(thread);
            thread.start();
        }
    }

    /** Ends the threads, after the sends that are under way. The relay can be started again. */
    synchronized void stop() {
        stopped.countDown();
        wakeUps.release(threads.size());
        try {
            for (Thread thread : threads) {
                thread.join(leaseMillis);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        threads.clear();
    }

    boolean isRunning() {
        return stopped.getCount() > 0;
    }

    void wake() {
        if (wakeUps.availablePermits() == 0) {
            wakeUps.release();
        }
    }

    long sent() {
        return sent.sum();
    }

    long failures() {
        return failures.sum();
    }

    /** See {@link Outbox#sendOrKeep}. */
    boolean sendOrKeep(OutgoingMessage message, Runnable keep) {
        if (!outage && (message.orderKey() == null || !table.isWaiting(message)) && sendDirectly(message)) {
            return true;
        }
        keep.run();
        return false;
    }

    private boolean sendDirectly(OutgoingMessage message) {
        try {
            sender.send(message).get(leaseMillis, TimeUnit.MILLISECONDS);
            sent.increment();
            return true;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (ExecutionException | TimeoutException e) {
            if (e.getCause() instanceof InvalidMessageException) {
                throw (InvalidMessageException) e.getCause();
            }
            outage = true;
        }
        failures.increment();
        return false;
    }

    private void run(CountDownLatch stop) {
        int failed = 0; // passes in a row
        while (stop.getCount() > 0) {
            try {
                runPeriodic();
                failed = pass(stop, failed) ? 0 : failed + 1;
                if (failed > 0) {
                    stop.await(Math.min(OutboxTable.pause(failed - 1), 1000), TimeUnit.MILLISECONDS);
                }
            } catch (InterruptedException e) {
                LOG.warn("a thread of the outbox's relay was interrupted, and continues until the outbox is closed");
            }
        }
    }

    private void runPeriodic() {
        long due = periodicDue.get();
        long now = System.nanoTime();
        if (now - due >= 0 && periodicDue.compareAndSet(due, now + TimeUnit.MILLISECONDS.toNanos(PERIOD_MILLIS))) {
            try {
                periodic.run();
            } catch (RuntimeException e) {
                LOG.debug("the periodic task of the outbox has failed", e);
            }
        }
    }

    /** Sends one batch, or waits for messages. The result is false if the database or all sends have failed. */
    private boolean pass(CountDownLatch stop, int failed) throws InterruptedException {
        String token = UUID.randomUUID().toString();
        long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(leaseMillis / 4 * 3);
        try {
            List<Entry> entries = table.take(token, leaseMillis);
            if (entries.isEmpty()) {
                outage = outage && table.stats().waiting() > 0;
                wakeUps.tryAcquire(Math.min(pollMillis, PERIOD_MILLIS), TimeUnit.MILLISECONDS);
                return true;
            }
            wake(); // another thread may find more
            new Batch(sender, entries, deadline).send(() -> stop.getCount() > 0);
            boolean progress = count(entries);
            table.settle(token, entries);
            return progress;
        } catch (RuntimeException | OutOfMemoryError e) {
            if (failed % PASSES_PER_WARNING == 0) {
                LOG.warn("the outbox keeps its messages, and tries again: {}", e.toString());
            }
            return false;
        }
    }

    private boolean count(List<Entry> entries) {
        boolean logged = false;
        for (Entry entry : entries) {
            if (entry.sent) {
                sent.increment();
                outage = false;
            } else if (entry.problem != null) {
                failures.increment();
            }
            if (entry.refused()) {
                LOG.error("row {} of the outbox will never be accepted, and is set aside: {}", entry.seq, entry.problem.getMessage());
            } else if (entry.problem != null && entry.attempts == 0 && !logged) {
                LOG.warn("row {} of the outbox cannot be sent yet: {}", entry.seq, entry.problem.toString());
                logged = true;
            }
        }
        return entries.stream().anyMatch(entry -> entry.sent || entry.refused());
    }
}
