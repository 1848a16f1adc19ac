package metaq.rabbitmq;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;

/** Numbered messages, of which the test learns what happens to them. README.md has the events. */
record Flow(String name, AtomicInteger backlog) {
    /** A sender waits for its listener at this backlog. On a busy machine, the listener would otherwise fall behind for good. */
    private static final int MAX_BACKLOG = 30;

    Flow(String name) {
        this(name, new AtomicInteger());
    }

    /** Returns when the broker has confirmed the message. */
    interface Sender {
        void send(int number) throws Exception;
    }

    void report(String event, Object detail) {
        System.out.println("@ " + name + " " + event + " " + detail);
    }

    /** Reports a message, which may be one that should not have come here. */
    void received(int number, boolean expected) {
        report(expected ? "received" : "wrong", number);
        backlog.decrementAndGet();
    }

    /** Sends in a new thread until the test says stop. */
    void start(Sender sender) {
        new Thread(() -> {
            for (int number = 1; !stopped(); number++) {
                try {
                    sender.send(number);
                    report("confirmed", number);
                    backlog.incrementAndGet();
                } catch (Exception e) {
                    report("failed", e);
                }
                do {
                    pause();
                } while (backlog.get() >= MAX_BACKLOG && !stopped());
            }
            report("finished", "");
        }, name).start();
    }

    private static boolean stopped() {
        return Files.exists(Path.of("stop"));
    }

    static void pause() {
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(100));
    }
}
