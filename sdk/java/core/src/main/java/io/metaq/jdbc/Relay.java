package io.metaq.jdbc;

import io.metaq.InvalidMessageException;
import io.metaq.OutgoingMessage;
import io.metaq.Sender;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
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
    private final Topics topics = new Topics();
    private final Scheduler scheduler;
    private final Sender sender;
    private final long leaseMillis;
    private final long pollMillis;
    private final int threadCount;
    private final Runnable periodic;
    private final AtomicLong periodicDue = new AtomicLong(); // of System.nanoTime
    private final List<Thread> threads = new ArrayList<>();
    private final Queue<Batch> unanswered = new ConcurrentLinkedQueue<>(); // batches with pending sends
    private final Semaphore wakeUps = new Semaphore(0);
    private final LongAdder sent = new LongAdder();
    private final LongAdder failures = new LongAdder();
    private volatile CountDownLatch stopped = new CountDownLatch(0); // one for each start, so that a thread that outlasts stop() still ends

    /** One of the threads calls {@code periodic} after each start, and then about every 10 seconds. With 0 threads, one runs for that alone. */
    Relay(OutboxTable table, Sender sender, Duration lease, Duration pollInterval, int threadCount, Runnable periodic) {
        this.table = table;
        this.scheduler = new Scheduler(table, topics);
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
        for (int i = 0; i < Math.max(threadCount, 1); i++) {
            Thread thread = daemon(new Worker(stop), "metaq-outbox-" + i);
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
        if (!topics.hasOutage(message.topic()) && (message.orderKey() == null || !table.isWaiting(message)) && sendDirectly(message)) {
            return true;
        }
        keep.run();
        return false;
    }

    private boolean sendDirectly(OutgoingMessage message) {
        try {
            sender.send(message).get(leaseMillis, TimeUnit.MILLISECONDS);
            sent.increment();
            topics.recordDirect(message.topic(), true);
            return true;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (ExecutionException | TimeoutException e) {
            if (e.getCause() instanceof InvalidMessageException) {
                throw (InvalidMessageException) e.getCause();
            }
            topics.recordDirect(message.topic(), false);
        }
        failures.increment();
        return false;
    }

    private static Thread daemon(Runnable task, String name) {
        Thread thread = new Thread(task, name);
        thread.setDaemon(true);
        return thread;
    }

    private void runPeriodic() {
        long due = periodicDue.get();
        long now = System.nanoTime();
        if (now - due >= 0 && periodicDue.compareAndSet(due, now + TimeUnit.MILLISECONDS.toNanos(PERIOD_MILLIS))) {
            try {
                periodic.run();
            } catch (Throwable e) {
                LOG.debug("the periodic task of the outbox has failed", e);
            }
        }
    }

    /** Settles the pending sends that have got their outcome. */
    private void settleLate() {
        List<Entry> entries = new ArrayList<>();
        unanswered.forEach(batch -> entries.addAll(batch.collect()));
        unanswered.removeIf(Batch::isCollected);
        if (!entries.isEmpty()) {
            entries.forEach(topics::recordLate);
            count(entries);
            table.settle(UUID.randomUUID().toString(), leaseMillis, entries);
        }
    }

    private void count(List<Entry> entries) {
        boolean logged = false;
        for (Entry entry : entries) {
            if (entry.sent) {
                sent.increment();
            } else if (entry.problem != null) {
                failures.increment();
            }
            if (entry.problem != null && entry.refused()) {
                LOG.error("row {} of the outbox will never be accepted, and is set aside; the later rows of its key wait: {}",
                    entry.seq, entry.problem.getMessage());
            } else if (entry.problem != null && entry.attempts == 0 && !logged) {
                LOG.warn("row {} of the outbox cannot be sent yet: {}", entry.seq, entry.problem.toString());
                logged = true;
            }
        }
    }

    /** One thread of the relay. Neither an error nor an interrupt ends it. */
    private final class Worker implements Runnable {
        private final CountDownLatch stop;
        private final ExecutorService callers = Executors.newCachedThreadPool(task -> daemon(task, "metaq-outbox-send"));
        private int failed; // passes in a row
        private long retryMillis = Long.MAX_VALUE; // the shortest pause that this thread has given a row since its last wait

        Worker(CountDownLatch stop) {
            this.stop = stop;
        }

        @Override
        public void run() {
            while (stop.getCount() > 0) {
                survive(this::pass);
            }
            survive(() -> {
                unanswered.forEach(batch -> batch.await(Long.MAX_VALUE));
                settleLate();
            });
            callers.shutdownNow();
        }

        private void survive(Runnable step) {
            try {
                step.run();
                failed = 0;
            } catch (Throwable e) {
                if (failed++ % PASSES_PER_WARNING == 0) {
                    warn(e);
                }
            }
        }

        private void warn(Throwable e) {
            try {
                LOG.warn("the outbox keeps its messages, and tries again: {}", e.toString());
            } catch (Throwable again) {
                failed = PASSES_PER_WARNING; // without memory the log fails too, so the next failure warns
            }
        }

        private void pass() {
            try {
                if (stop.await(failed == 0 ? 0 : Math.min(OutboxTable.pause(failed - 1), 1000), TimeUnit.MILLISECONDS)) {
                    return;
                }
                runPeriodic();
                if (threadCount == 0) {
                    stop.await(PERIOD_MILLIS, TimeUnit.MILLISECONDS);
                    return;
                }
                settleLate();
                long idle = scheduler.pass(this::send);
                if (idle > 0 && stop.getCount() > 0) {
                    long millis = Math.min(Math.min(pollMillis, PERIOD_MILLIS), retryMillis);
                    retryMillis = Long.MAX_VALUE;
                    wakeUps.tryAcquire(Math.min(idle, TimeUnit.MILLISECONDS.toNanos(millis)), TimeUnit.NANOSECONDS);
                }
            } catch (InterruptedException e) {
                LOG.warn("a thread of the outbox's relay was interrupted, and continues until the outbox is closed");
            }
        }

        private List<Entry> send(Filter filter, int size) {
            String token = UUID.randomUUID().toString();
            long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(leaseMillis / 4 * 3);
            List<Entry> entries = table.take(token, leaseMillis, filter, size);
            if (entries.isEmpty()) {
                return entries;
            }
            wake(); // another thread may find more
            Batch batch = new Batch(sender, callers, deadline, () -> stop.getCount() > 0, Relay.this::wake);
            batch.send(entries);
            boolean trouble = stop.getCount() > 0 && topics.record(entries);
            try {
                count(entries);
                entries.stream().filter(entry -> entry.problem != null)
                    .forEach(entry -> retryMillis = Math.min(retryMillis, OutboxTable.pause(entry.attempts)));
                table.settle(token, leaseMillis, entries);
            } finally {
                if (!batch.isCollected()) {
                    unanswered.add(batch); // not earlier: the pause of a pending row would overwrite its outcome
                }
            }
            if (trouble) {
                scheduler.surveySoon();
            }
            return entries;
        }
    }
}
