package io.metaq.spring;

import io.metaq.jdbc.Outbox;
import org.springframework.context.SmartLifecycle;

/** Starts the relay when all beans exist, and stops it after the listeners and the web server, while the producer and the pool are still open. */
final class RelayLifecycle implements SmartLifecycle {
    private final Outbox outbox;

    RelayLifecycle(Outbox outbox) {
        this.outbox = outbox;
    }

    @Override
    public void start() {
        outbox.start();
    }

    @Override
    public void stop() {
        outbox.close();
    }

    @Override
    public boolean isRunning() {
        return outbox.isRunning();
    }

    @Override
    public int getPhase() {
        return 1; // after plain Lifecycle beans
    }
}
