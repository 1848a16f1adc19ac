import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.IntConsumer;

/**
 * Asynchronous producers, and perhaps a consumer. The arguments are: servers, topic, producers, window, bytes of a body, whether to consume, how many
 * messages the consumer may be behind, and the milliseconds of the warm-up and of the measurement.
 * It prints "begin" after the warm-up, and then "end", the number of messages and the nanoseconds of processor time.
 */
abstract class Load {
    private static final int STEP = 32;

    private final AtomicLong sent = new AtomicLong();
    private final AtomicLong received = new AtomicLong();
    private boolean consumes;

    /** Sends a body without waiting. */
    interface Sender {
        void send(byte[] body) throws Exception;
    }

    private interface Task {
        void run() throws Exception;
    }

    /** Connects a producer, which calls done for each send: with null, or with the error. */
    abstract Sender producer(String servers, String topic, int number, Consumer<Throwable> done) throws Exception;

    /** Reads all queues from their first message on, for ever. It may leave that to other threads. */
    abstract void consume(String servers, String topic, IntConsumer arrived) throws Exception;

    final void run(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        int window = Integer.parseInt(args[3]);
        byte[] body = new byte[Integer.parseInt(args[4])];
        new Random(1).nextBytes(body);
        consumes = Boolean.parseBoolean(args[5]);
        long maxUnread = Long.parseLong(args[6]);
        AtomicLong end = new AtomicLong();
        List<Task> producers = new ArrayList<>();
        for (int i = 0; i < Integer.parseInt(args[2]); i++) {
            Semaphore free = new Semaphore(window);
            Sender sender = producer(args[0], args[1], i, error -> {
                if (error != null) {
                    fail(error);
                }
                free.release();
            });
            producers.add(() -> {
                while (System.nanoTime() < end.get()) {
                    for (int n = 0; n < STEP; n++) {
                        free.acquire();
                        sender.send(body);
                    }
                    awaitConsumer(sent.addAndGet(STEP) - maxUnread);
                }
                free.acquire(window);
                free.release(window);
            });
        }
        if (consumes) {
            start(() -> consume(args[0], args[1], received::addAndGet));
        }
        sendFor(producers, end, Long.parseLong(args[7]));
        long before = sent.get();
        long cpu = cpu();
        System.out.println("begin");
        sendFor(producers, end, Long.parseLong(args[8]));
        System.out.println("end " + (sent.get() - before) + " " + (cpu() - cpu));
        Runtime.getRuntime().halt(0);
    }

    private void sendFor(List<Task> producers, AtomicLong end, long ms) throws InterruptedException {
        end.set(System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(ms));
        for (Thread thread : producers.stream().map(Load::start).toList()) {
            thread.join();
        }
        awaitConsumer(sent.get());
    }

    private void awaitConsumer(long messages) {
        while (consumes && received.get() < messages) {
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(1));
        }
    }

    private static Thread start(Task task) {
        Thread thread = new Thread(() -> {
            try {
                task.run();
            } catch (Exception e) {
                fail(e);
            }
        });
        thread.start();
        return thread;
    }

    static long cpu() {
        return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos();
    }

    static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }
}
