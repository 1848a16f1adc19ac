package io.metaq;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** A message that either client can send. It keeps its ID when it is sent again, so a topic with deduplication stores it once. */
public final class OutgoingMessage {
    private static final Pattern TOPIC = Pattern.compile("[%|\\w-]{1,127}");
    private static final Pattern WORD = Pattern.compile("[^ \u0001\u0002]+");
    private static final String WORD_RULE = "it must not be empty or contain a blank, U+0001 or U+0002";
    private static final Pattern TEXT = Pattern.compile("[^\u0001\u0002]+");
    private static final String TEXT_RULE = "it must not be empty or contain U+0001 or U+0002";
    private static final List<String> RESERVED = Arrays.asList("TAGS", "KEYS", "__SHARDINGKEY", "DELAY", "TIMER_DELAY_MS", "TIMER_DELAY_SEC",
        "TIMER_DELIVER_MS", "UNIQ_KEY", "TRAN_MSG", "PGROUP", "WAIT");

    private final String id;
    private final String topic;
    private final byte[] body;
    private final @Nullable String tag;
    private final List<String> keys;
    private final @Nullable String orderKey;
    private final Map<String, String> properties;
    private final long deliverAt;
    private final int delayLevel;
    private final int flag;

    private OutgoingMessage(Builder b) {
        id = b.id != null ? b.id : UUID.randomUUID().toString().replace("-", "").toUpperCase(Locale.ROOT);
        topic = b.topic;
        body = b.body;
        tag = b.tag;
        keys = Collections.unmodifiableList(new ArrayList<>(b.keys));
        orderKey = b.orderKey;
        properties = Collections.unmodifiableMap(new TreeMap<>(b.properties));
        deliverAt = b.deliverAt;
        delayLevel = b.delayLevel;
        flag = b.flag;
    }

    /**
     * Starts a message. {@link Builder#build} checks all parts.
     *
     * @param topic 1 to 127 letters, digits, _, -, % or |
     * @param body at least one byte; the array is not copied, so do not change it afterwards
     */
    public static Builder builder(String topic, byte[] body) {
        return new Builder(topic, body);
    }

    /** Starts a message whose body is a text in UTF-8. The rules are those of {@link #builder(String, byte[])}. */
    public static Builder builder(String topic, String body) {
        return new Builder(topic, body.getBytes(StandardCharsets.UTF_8));
    }

    /** Starts a copy, with the same ID and another body. */
    public Builder withBody(byte[] other) {
        Builder b = new Builder(topic, other).id(id).tag(tag).orderKey(orderKey).delayLevel(delayLevel).flag(flag);
        b.keys.addAll(keys);
        b.properties.putAll(properties);
        b.deliverAt = deliverAt;
        return b;
    }

    /** Returns the ID by which the server and consumers recognize a duplicate. */
    public String id() {
        return id;
    }

    /** Returns the topic, as the builder got it. */
    public String topic() {
        return topic;
    }

    /** Returns the body. The array is not a copy, so do not change it. */
    public byte[] body() {
        return body;
    }

    /** Returns the tag by which consumers filter, or null if there is none. */
    public @Nullable String tag() {
        return tag;
    }

    /** Returns the keys by which the message can be found, as an unmodifiable list. */
    public List<String> keys() {
        return keys;
    }

    /** Returns the order key, or null if the message is not ordered. */
    public @Nullable String orderKey() {
        return orderKey;
    }

    /** Returns the application's properties, as an unmodifiable map that is sorted by name. */
    public Map<String, String> properties() {
        return properties;
    }

    /** Returns the time of delivery in milliseconds since 1970, or 0 if none is set. */
    public long deliverAt() {
        return deliverAt;
    }

    /** Returns the delay level, or 0 if none is set. */
    public int delayLevel() {
        return delayLevel;
    }

    /** Returns the application's flag, which is 0 by default. */
    public int flag() {
        return flag;
    }

    /**
     * The index of the message's queue, as the Go client and the server choose it. Each shard deduplicates by itself, so a repeat needs the same.
     *
     * <p><b>Internal.</b> Only implementations of {@link Sender} need this method.
     * @param queues the number of queues of the topic, at least 1
     */
    public int queueAmong(int queues) {
        return Math.max(Math.abs((orderKey != null ? orderKey : id).hashCode()), 0) % queues;
    }

    /** Collects the parts of a message, for one thread. No text may be empty or contain U+0001 or U+0002, which separate properties. */
    public static final class Builder {
        private final String topic;
        private final byte[] body;
        private final List<String> keys = new ArrayList<>();
        private final Map<String, String> properties = new HashMap<>();
        private @Nullable String id;
        private @Nullable String tag;
        private @Nullable String orderKey;
        private long deliverAt;
        private int delayLevel;
        private int flag;

        private Builder(String topic, byte[] body) {
            this.topic = topic;
            this.body = body;
        }

        /** Sets the ID, which must have no blank. With null, the default, each built message gets a random ID. */
        public Builder id(@Nullable String value) {
            id = value;
            return this;
        }

        /** Sets the tag by which consumers filter, or none with null. A tag must not contain |, which separates tags in a filter. */
        public Builder tag(@Nullable String value) {
            tag = value;
            return this;
        }

        /** Adds a key by which the message can be found. A key must have no blank, because blanks separate keys. */
        public Builder key(String value) {
            keys.add(value);
            return this;
        }

        /** Sets the order key, or none with null. Messages with the same topic and order key are sent one after the other, to one queue. */
        public Builder orderKey(@Nullable String value) {
            orderKey = value;
            return this;
        }

        /** Sets a property of the application. {@link #build} refuses names that the clients reserve, such as TAGS, KEYS and DELAY. */
        public Builder property(String name, String value) {
            properties.put(name, value);
            return this;
        }

        /** Delays the delivery. The delay counts from this call, not from the time at which a relay sends the message. */
        public Builder delay(Duration value) {
            return deliverAt(Instant.now().plus(value));
        }

        /** Sets the time before which consumers do not get the message, with a precision of milliseconds. It replaces a delay level. */
        public Builder deliverAt(Instant value) {
            deliverAt = value.toEpochMilli();
            delayLevel = 0;
            return this;
        }

        /** Delays the delivery by a level: by default 1 is a second, and 18 is two hours. 0 means none. A level replaces a delivery time. */
        public Builder delayLevel(int value) {
            delayLevel = value;
            deliverAt = value > 0 ? 0 : deliverAt;
            return this;
        }

        /** Sets a number that the server passes on to consumers. Only the classic protocol carries the flag. */
        public Builder flag(int value) {
            flag = value;
            return this;
        }

        /**
         * Checks the parts and returns the message. A bad message thus fails in the caller's transaction, and not in the relay.
         *
         * @throws InvalidMessageException if a part breaks its rule
         */
        public OutgoingMessage build() {
            require(topic != null && TOPIC.matcher(topic).matches(), "the topic", topic, "use 1 to 127 letters, digits, _, -, % or |");
            if (body == null || body.length == 0) {
                throw new InvalidMessageException("the body is empty: RocketMQ's Java clients need at least one byte");
            }
            require(id == null || is(WORD, id), "the ID", id, WORD_RULE);
            require(tag == null || is(TEXT, tag) && tag.indexOf('|') < 0, "the tag", tag, "it must not be empty or contain |, U+0001 or U+0002");
            require(orderKey == null || is(TEXT, orderKey), "the order key", orderKey, TEXT_RULE);
            for (String key : keys) {
                require(is(WORD, key), "a key", key, WORD_RULE);
            }
            properties.forEach((name, value) -> {
                require(is(TEXT, name) && !RESERVED.contains(name), "a property's name", name, "use another, or the builder's method for it");
                require(is(TEXT, value), "the property " + name, value, TEXT_RULE);
            });
            require(delayLevel >= 0, "the delay level", delayLevel, "it must not be negative");
            return new OutgoingMessage(this);
        }

        private static boolean is(Pattern form, @Nullable String text) {
            return text != null && form.matcher(text).matches();
        }

        private static void require(boolean valid, String what, @Nullable Object value, String rule) {
            if (!valid) {
                throw new InvalidMessageException(String.format("%s is \"%.100s\": %s", what, value, rule));
            }
        }
    }
}
