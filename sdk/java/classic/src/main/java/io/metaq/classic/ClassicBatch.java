package io.metaq.classic;

import io.metaq.Delivery;
import io.metaq.Failure;
import io.metaq.Processor;
import io.metaq.bodies.LargeBodies;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.function.ToIntFunction;
import java.util.stream.Collectors;
import org.apache.rocketmq.common.message.MessageAccessor;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;
import org.jspecify.annotations.Nullable;

/** Messages of the classic client, with the call of their listener. */
final class ClassicBatch {
    private final List<MessageExt> messages;
    private final List<Delivery> deliveries = new ArrayList<>();
    private final MessageQueue queue;
    private final ToIntFunction<List<MessageExt>> listener;

    /** The listener returns how many of its messages have succeeded, counted from the first. */
    ClassicBatch(List<MessageExt> messages, MessageQueue queue, ToIntFunction<List<MessageExt>> listener) {
        this.messages = messages;
        this.queue = queue;
        this.listener = listener;
        for (int i = 0; i < messages.size(); i++) {
            deliveries.add(new ClassicDelivery(i));
        }
    }

    @Nullable Failure process(Processor processor) {
        Failure failure = processor.processBatch(deliveries, this::call);
        if (failure != null && failure.error() != null) {
            for (int index : failure.indexes()) { // where the client sends a copy back, as for an ordered queue, the copy has the error
                MessageAccessor.putProperty(messages.get(index), "METAQ_ERROR", failure.error());
                MessageAccessor.putProperty(messages.get(index), "METAQ_ERROR_KIND", failure.kind());
            }
        }
        return failure;
    }

    void report(Processor processor, Failure failure) {
        failure.indexes().forEach(index -> processor.report(deliveries.get(index), failure));
    }

    private int call(List<Integer> indexes, Map<Integer, byte[]> largeBodies) {
        List<Runnable> restore = new ArrayList<>();
        largeBodies.forEach((index, body) -> {
            MessageExt message = messages.get(index);
            byte[] reference = message.getBody();
            String size = message.getProperties().remove(LargeBodies.PROPERTY);
            message.setBody(body);
            restore.add(() -> {
                message.setBody(reference);
                MessageAccessor.putProperty(message, LargeBodies.PROPERTY, size);
            });
        });
        try {
            return listener.applyAsInt(Collections.unmodifiableList(indexes.stream().map(messages::get).collect(Collectors.toList())));
        } finally { // the client may deliver these objects again, or send copies of them back
            restore.forEach(Runnable::run);
        }
    }

    private final class ClassicDelivery implements Delivery {
        private final int index;
        private final MessageExt message;

        ClassicDelivery(int index) {
            this.index = index;
            this.message = messages.get(index);
        }

        @Override
        public String id() {
            return message.getMsgId();
        }

        @Override
        public String topic() {
            return message.getTopic();
        }

        @Override
        public int retries() {
            return message.getReconsumeTimes();
        }

        @Override
        public String shard() {
            return queue.getBrokerName();
        }

        @Override
        public @Nullable String property(String name) {
            return message.getProperty(name);
        }

        @Override
        public byte[] body() {
            return message.getBody();
        }

        @Override
        public boolean deliver(byte @Nullable [] largeBody) {
            return call(Collections.singletonList(index), largeBody == null ? Collections.emptyMap() : Collections.singletonMap(index, largeBody)) > 0;
        }
    }
}
