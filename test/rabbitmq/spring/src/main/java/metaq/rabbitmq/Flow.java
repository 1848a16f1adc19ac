package metaq.rabbitmq;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** Numbered messages, of which the test learns what happens to them. README.md has the events. */
record Flow(String name) {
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
    }

    /** Sends in a new thread until the test says stop. */
    void start(Sender sender) {
        new Thread(() -> {
            for (int number = 1; !Files.exists(Path.of("stop")); number++) {
                try {
                    sender.send(number);
                    report("confirmed", number);
                } catch (Exception e) {
                    report("failed", e);
                }
                pause();
            }
            report("finished", "");
        }, name).start();
    }

    /** Keeps a flow slower than its listener. */
    static void pause() {
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(100));
    }
}
