package io.metaq;

import io.metaq.bodies.BodyStore;
import io.metaq.bodies.LargeBodies;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** What happens around the listener of a consumer group. Classic.listener and Grpc.listener wrap a listener with it. All threads may use it. */
public final class Processor {
    private static final Logger LOG = LoggerFactory.getLogger(Processor.class);
    private static final String FAILED_ID = "METAQ_FAILED_ID";
    private static final long REPORT_SECONDS = 3;
    private static final Pattern GENERATED_ID = Pattern.compile("\\p{XDigit}{32,}");

    private final String group;
    private final String onceName;
    private final @Nullable Once once;
    private final @Nullable String keyProperty;
    private final BooleanSupplier scopesIds;
    private final @Nullable BodyStore bodies;
    private final @Nullable Sender reports;
    private final @Nullable BiConsumer<Delivery, Throwable> failureLog;
    private final ThreadLocal<Attempt> current = new ThreadLocal<>();
    private final LongAdder processed = new LongAdder();
    private final LongAdder duplicates = new LongAdder();
    private final LongAdder failures = new LongAdder();

    private Processor(Builder b) {
        group = b.group;
        onceName = b.onceName;
        once = b.once;
        scopesIds = b.scopesIds;
        failureLog = b.failureLog;
        keyProperty = b.keyProperty;
        bodies = b.bodies;
        reports = b.reports;
    }

    /** The group is that of the consumer. */
    public static Builder builder(String group) {
        return new Builder(group);
    }

    /** Delivers a message, unless it is a duplicate. The result is null if the message may be acknowledged. */
    public @Nullable Failure process(Delivery message) {
        return processBatch(Collections.singletonList(message), (indexes, largeBodies) -> message.deliver(largeBodies.get(0)) ? 1 : 0);
    }

    /** Delivers the messages that are no duplicates, in one call. The result is null if all may be acknowledged. */
    public @Nullable Failure processBatch(List<? extends Delivery> messages, BatchListener listener) {
        Attempt attempt = new Attempt(messages, listener);
        current.set(attempt);
        try {
            return attempt.run();
        } finally {
            current.remove();
        }
    }

    /** Names the cause for the case that the listener on this thread returns a failure, because a framework between has caught the exception. */
    public void setFailureCause(Throwable cause) {
        Attempt attempt = current.get();
        if (attempt == null) {
            current.remove();
        } else {
            attempt.caught = cause;
        }
    }

    private OnceKey keyOf(Delivery message) {
        String key = keyProperty == null ? null : message.property(keyProperty);
        if (key == null || key.trim().isEmpty()) {
            String id = message.id();
            return new OnceKey(onceName, id, GENERATED_ID.matcher(id).matches() && !scopesIds.getAsBoolean() ? null : message.topic(), id);
        }
        String canonical = "KEYS".equals(keyProperty) ? Arrays.stream(key.trim().split(" +")).sorted().distinct().collect(Collectors.joining(" ")) : key;
        return new OnceKey(onceName, key, message.topic(), canonical);
    }

    /** Tells the server about a failure, before the client gives the message back. If that fails, the message comes again all the same. */
    public void report(Delivery message, Failure failure) {
        if (reports == null || failure.error() == null && failure.retryMillis() == 0) {
            return;
        }
        Map<String, String> properties = new HashMap<>();
        properties.put(FAILED_ID, message.id());
        properties.put("METAQ_RETRY_AFTER", Long.toString(failure.retryMillis()));
        properties.put("TIMER_DELAY_MS", "report"); // no number, so that servers which know no reports refuse this one
        if (failure.error() != null) {
            properties.put("METAQ_ERROR", failure.error());
        }
        try {
            reports.report("%RETRY%" + group, message.shard(), properties).get(REPORT_SECONDS, TimeUnit.SECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (ExecutionException | TimeoutException | RuntimeException e) {
            LOG.warn("message {} of group {} comes again without its error and exact time, because the server has not taken the report: {}",
                message.id(), group, e.toString());
        }
    }

    /** The consumer group. */
    public String group() {
        return group;
    }

    /** Messages that the listener has processed. */
    public long processed() {
        return processed.sum();
    }

    /** Messages that were skipped as duplicates. */
    public long duplicates() {
        return duplicates.sum();
    }

    /** Attempts that have failed. */
    public long failures() {
        return failures.sum();
    }

    /** The call of a client's listener with several messages. It is for the adapters of the clients. */
    public interface BatchListener {
        /**
         * Calls the listener.
         *
         * @param indexes the places in the batch of the messages that the listener gets
         * @param largeBodies by place in the batch, the bodies that replace references
         * @return how many of those messages have succeeded, counted from the first
         */
        int deliver(List<Integer> indexes, Map<Integer, byte[]> largeBodies);
    }

    /** One delivery of a batch. */
    private final class Attempt {
        private final List<? extends Delivery> messages;
        private final BatchListener listener;
        private final Set<Integer> delivered = new HashSet<>();
        private List<Integer> fresh = new ArrayList<>();
        private List<Integer> failed = Collections.emptyList();
        private @Nullable Throwable thrown;
        private @Nullable Throwable caught;

        Attempt(List<? extends Delivery> messages, BatchListener listener) {
            this.messages = messages;
            this.listener = listener;
        }

        @Nullable Failure run() {
            for (int i = 0; i < messages.size(); i++) {
                if (messages.get(i).property(FAILED_ID) == null) { // a RocketMQ 4 broker stores reports
                    fresh.add(i);
                }
            }
            List<Integer> all = fresh;
            if (all.isEmpty()) {
                return null;
            }
            long succeeded;
            try {
                succeeded = once == null ? deliver(fresh) : deliverOnce(once);
            } catch (Throwable e) { // Kotlin and Lombok throw checked exceptions, and the clients retry after an Error too
                if (!(e instanceof Declined)) {
                    thrown = e;
                    failed = fresh;
                }
                succeeded = delivered.stream().filter(this::isAcknowledged).count();
            }
            processed.add(succeeded);
            duplicates.add(all.stream().filter(this::isAcknowledged).count() - succeeded);
            failures.add(failed.size());
            return failed.isEmpty() ? null : failure();
        }

        private boolean isAcknowledged(int place) {
            return failed.isEmpty() || place < failed.get(0);
        }

        private int deliverOnce(Once store) {
            List<OnceKey> keys = new ArrayList<>();
            List<Integer> places = new ArrayList<>();
            Set<String> seen = new HashSet<>();
            for (int place : fresh) {
                OnceKey key = keyOf(messages.get(place));
                if (seen.add(key.own().toString())) {
                    keys.add(key);
                    places.add(place);
                }
            }
            return store.runBatch(keys, indexes -> deliver(indexes.stream().map(places::get).collect(Collectors.toList())));
        }

        /** A body that cannot be read ends the batch before its message. */
        private int deliver(List<Integer> places) {
            fresh = places;
            delivered.addAll(places);
            thrown = null;
            Map<Integer, byte[]> largeBodies = new HashMap<>();
            int readable = 0;
            try {
                for (int place : places) {
                    if (messages.get(place).property(LargeBodies.PROPERTY) != null) {
                        largeBodies.put(place, LargeBodies.open(bodies, messages.get(place).body()));
                    }
                    readable++;
                }
            } catch (RuntimeException e) {
                thrown = e;
            }
            int succeeded = readable == 0 ? 0 : listener.deliver(places.subList(0, readable), largeBodies);
            if (succeeded < readable) {
                thrown = null;
            }
            failed = places.subList(succeeded, thrown == null ? readable : readable + 1);
            if (succeeded == 0) {
                throw new Declined();
            }
            return succeeded;
        }

        private Failure failure() {
            Failure failure = new Failure(thrown != null ? thrown : caught, failed);
            Delivery first = messages.get(failed.get(0));
            if (thrown != null && failure.cause() != null) {
                if (failureLog != null) {
                    failureLog.accept(first, thrown);
                } else {
                    LOG.warn("group {} has not processed message {}", group, first.id(), failure.cause());
                }
            }
            return failure;
        }
    }

    /** Rolls back the work of a listener that has returned a failure. */
    private static final class Declined extends RuntimeException {
        private static final long serialVersionUID = 1;

        Declined() {
            super(null, null, false, false);
        }
    }

    /** Each part is optional. */
    public static final class Builder {
        private final String group;
        private String onceName;
        private @Nullable Once once;
        private @Nullable String keyProperty;
        private BooleanSupplier scopesIds = () -> false;
        private @Nullable BodyStore bodies;
        private @Nullable Sender reports;
        private @Nullable BiConsumer<Delivery, Throwable> failureLog;

        private Builder(String group) {
            this.group = Objects.requireNonNull(group, "group");
            this.onceName = group;
        }

        /** Has the listener run once for each message. */
        public Builder once(@Nullable Once value) {
            once = value;
            return this;
        }

        /** Tells the messages of a topic apart by a property, such as KEYS. A message without it goes by its ID, which is the default. */
        public Builder keyProperty(@Nullable String value) {
            keyProperty = value;
            return this;
        }

        /** The name under which messages are recorded; by default the group. Under a new name, all messages are processed again. */
        public Builder onceName(String value) {
            if (value.isEmpty() || value.contains("/") || value.contains("@")) {
                throw new IllegalArgumentException("the name of the records is \"" + value + "\": it must not be empty, or contain / or @");
            }
            onceName = value;
            return this;
        }

        /**
         * While the condition holds, generated IDs are scoped by topic, as other keys always are. Use it for a group with several topics, because a
         * producer that sends one Message object to two topics gives both the same ID.
         */
        public Builder scopeIdsByTopic(BooleanSupplier condition) {
            scopesIds = condition;
            return this;
        }

        /** Replaces the warning that is logged for a failed attempt. */
        public Builder logFailuresWith(BiConsumer<Delivery, Throwable> value) {
            failureLog = value;
            return this;
        }

        /** Where producers keep large bodies. */
        public Builder bodies(@Nullable BodyStore value) {
            bodies = value;
            return this;
        }

        /** The producer that tells the server the errors of the listener, and the times of {@link Retry}. */
        public Builder reportWith(@Nullable Sender value) {
            reports = value;
            return this;
        }

        /** Creates the processor. */
        public Processor build() {
            return new Processor(this);
        }
    }
}
