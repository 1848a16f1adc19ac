package io.metaq.spring;

import io.metaq.MetaQException;
import io.metaq.OutgoingMessage;
import io.metaq.Sender;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The producers that the starter makes itself. Each starts with its first message, because most listeners never report a failure. */
final class Producers implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Producers.class);

    private final Map<Object, Sender> senders = new ConcurrentHashMap<>();
    private final List<AutoCloseable> started = new ArrayList<>();
    private boolean closed;

    /** Callers with equal settings share a producer. */
    Sender sender(Object settings, Factory factory) {
        return senders.computeIfAbsent(settings, key -> new LazySender(factory));
    }

    @Override
    public synchronized void close() {
        closed = true;
        for (AutoCloseable producer : started) {
            try {
                producer.close();
            } catch (Exception e) {
                LOG.warn("a producer has not closed", e);
            }
        }
        started.clear();
    }

    interface Factory {
        Sender start(Consumer<AutoCloseable> closeLater) throws Exception;
    }

    private final class LazySender implements Sender {
        private final Factory factory;
        private volatile @Nullable Sender sender;

        LazySender(Factory factory) {
            this.factory = factory;
        }

        @Override
        public CompletableFuture<Void> send(OutgoingMessage message) {
            return call(target -> target.send(message));
        }

        @Override
        public CompletableFuture<Void> report(String retryTopic, @Nullable String shard, Map<String, String> properties) {
            return call(target -> target.report(retryTopic, shard, properties));
        }

        private CompletableFuture<Void> call(Function<Sender, CompletableFuture<Void>> action) {
            Sender target = sender;
            try {
                target = target == null ? start() : target;
            } catch (Exception e) {
                CompletableFuture<Void> failed = new CompletableFuture<>();
                failed.completeExceptionally(new MetaQException("the producer has not started: " + e, e));
                return failed;
            }
            return action.apply(target);
        }

        private Sender start() throws Exception {
            synchronized (Producers.this) {
                if (closed) {
                    throw new IllegalStateException("the application has stopped");
                }
                if (sender == null) {
                    sender = factory.start(started::add);
                }
                return sender;
            }
        }
    }
}
