package io.metaq.spring;

import io.metaq.MetaQException;
import io.metaq.Processor;
import io.metaq.jdbc.Outbox;
import io.metaq.jdbc.OutboxStats;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.binder.MeterBinder;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;

/** Micrometer's meters of the outbox and the listeners. */
final class Metrics implements MeterBinder {
    private static final long STATS_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final Supplier<@Nullable Outbox> outboxes;
    private final Listeners listeners;
    private @Nullable OutboxStats stats;
    private long statsExpiry = System.nanoTime();

    Metrics(Supplier<@Nullable Outbox> outboxes, Listeners listeners) {
        this.outboxes = outboxes;
        this.listeners = listeners;
    }

    @Override
    public void bindTo(MeterRegistry registry) {
        listeners.forEachGroup((group, processors) -> {
            count(registry, group, processors, "processed", Processor::processed);
            count(registry, group, processors, "duplicate", Processor::duplicates);
            count(registry, group, processors, "failed", Processor::failures);
        });
        Outbox outbox = outboxes.get();
        if (outbox == null) {
            return;
        }
        FunctionCounter.builder("metaq.outbox.sent", outbox, Outbox::sent).description("Messages that this instance has sent").register(registry);
        FunctionCounter.builder("metaq.outbox.failures", outbox, Outbox::failures).description("Sends that have failed").register(registry);
        Gauge.builder("metaq.outbox.waiting", () -> stat(outbox, OutboxStats::waiting)).description("Messages that are to be sent").register(registry);
        Gauge.builder("metaq.outbox.refused", () -> stat(outbox, OutboxStats::refused)).description("Messages that were set aside").register(registry);
        Gauge.builder("metaq.outbox.age", () -> stat(outbox, s -> s.age().getSeconds())).baseUnit("seconds")
            .description("Age of the oldest waiting message").register(registry);
    }

    private static void count(MeterRegistry registry, String group, List<Processor> processors, String result, ToLongFunction<Processor> count) {
        FunctionCounter.builder("metaq.listener.messages", processors, all -> all.stream().mapToLong(count).sum()).tags("group", group, "result", result)
            .description("Deliveries to listeners").register(registry);
    }

    /** One query serves all gauges of a scrape. */
    private synchronized double stat(Outbox outbox, ToLongFunction<OutboxStats> value) {
        if (System.nanoTime() - statsExpiry >= 0) {
            try {
                stats = outbox.stats();
            } catch (MetaQException e) {
                stats = null; // the health indicator has the cause
            }
            statsExpiry = System.nanoTime() + STATS_NANOS;
        }
        return stats == null ? Double.NaN : value.applyAsLong(stats);
    }
}
