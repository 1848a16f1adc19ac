package io.metaq.spring;

import com.alibaba.cloud.stream.binder.rocketmq.integration.inbound.RocketMQInboundChannelAdapter;
import io.metaq.MetaQException;
import io.metaq.OutgoingMessage;
import io.metaq.Retry;
import io.metaq.Sender;
import io.metaq.classic.Classic;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.messaging.Message;
import org.springframework.messaging.MessageChannel;
import org.springframework.messaging.MessageDeliveryException;
import org.springframework.messaging.MessagingException;
import org.springframework.transaction.TransactionException;

/**
 * Wraps the consumers of one input binding. The processor is outside the binder's listener, which has the binder's retries and error handlers.
 * Each of the binder's attempts passes {@link #send} on its way to the function.
 */
final class StreamInput {
    private static final Logger LOG = LoggerFactory.getLogger(StreamInput.class);
    private static final int MAX_CAUSES = 16; // a chain may be a cycle

    private final String name;
    private final Consumer<Runnable> caller;
    private final ListenerBinding binding;
    private final ThreadLocal<Call> current = new ThreadLocal<>();
    private final AtomicBoolean warned = new AtomicBoolean();

    /** The caller runs the function, and bind gets the sender for reports. */
    StreamInput(String name, Consumer<Runnable> caller, Function<Sender, ListenerBinding> bind) {
        this.name = name;
        this.caller = caller;
        this.binding = bind.apply(new Reports());
    }

    void wrap(RocketMQInboundChannelAdapter adapter, DefaultMQPushConsumer consumer) {
        MessageChannel channel = Objects.requireNonNull(adapter.getOutputChannel());
        adapter.setOutputChannel((message, timeout) -> send(channel, message, timeout));
        if (consumer.getMessageListener() instanceof MessageListenerOrderly) {
            MessageListenerOrderly own = (MessageListenerOrderly) consumer.getMessageListener();
            MessageListenerOrderly wrapped = Classic.orderlyListener(binding.processor(), consumer,
                (one, context) -> finish(own.consumeMessage(one, context), ConsumeOrderlyStatus.SUCCESS));
            consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> call(consumer, () -> wrapped.consumeMessage(messages, context)));
        } else {
            MessageListenerConcurrently own = (MessageListenerConcurrently) consumer.getMessageListener();
            MessageListenerConcurrently wrapped = Classic.listener(binding.processor(),
                (one, context) -> finish(own.consumeMessage(one, context), ConsumeConcurrentlyStatus.CONSUME_SUCCESS));
            consumer.registerMessageListener(
                (MessageListenerConcurrently) (messages, context) -> call(consumer, () -> wrapped.consumeMessage(messages, context)));
        }
        if (binding.processesOnce()) {
            warnOfNoRetries(consumer);
        }
    }

    private <T> T call(DefaultMQPushConsumer consumer, Supplier<T> listener) {
        current.set(new Call(consumer));
        try {
            return listener.get();
        } finally {
            current.remove();
        }
    }

    private boolean send(MessageChannel channel, Message<?> message, long timeout) {
        Call call = current.get();
        call.failure = null;
        try {
            binding.invoke(() -> {
                caller.accept(() -> deliver(call, channel, message, timeout));
                return null;
            });
        } catch (RuntimeException e) {
            call.failure = e;
            binding.processor().setFailureCause(unwrap(e));
            if (!hasCause(e, Retry.class)) { // a Retry is meant for the server, not for the binder's retries and error handlers
                throw e;
            }
            warnOfNoRetries(call.consumer);
        }
        return true;
    }

    private void deliver(Call call, MessageChannel channel, Message<?> message, long timeout) {
        try {
            if (!channel.send(message, timeout)) {
                throw new MessageDeliveryException(message, "the channel " + name + " has not accepted the message");
            }
        } catch (RuntimeException e) {
            call.functionFailure = e;
            throw e;
        }
    }

    /** An error handler may settle an exception of the function, but not a Retry or a failure of the record. */
    private <T> T finish(T status, T success) {
        Call call = current.get();
        RuntimeException failure = call.failure;
        if (failure != null && status == success) {
            boolean ofRecord = failure != call.functionFailure || hasCause(failure, MetaQException.class) || hasCause(failure, TransactionException.class);
            if (hasCause(failure, Retry.class) || binding.processesOnce() && ofRecord) {
                throw Reflection.rethrow(unwrap(failure));
            }
            binding.settle();
        }
        return status;
    }

    private void warnOfNoRetries(DefaultMQPushConsumer consumer) {
        if (consumer.getMaxReconsumeTimes() == 0 && !warned.getAndSet(true)) {
            LOG.warn("a failed message of {} becomes a dead letter at once, also after Retry.after, because the binder's default is 0 retries: set"
                + " spring.cloud.stream.rocketmq.bindings.{}.consumer.push.max-reconsume-times", name, name);
        }
    }

    private static boolean hasCause(Throwable thrown, Class<?> type) {
        Throwable next = thrown;
        for (int i = 0; i < MAX_CAUSES && next != null && !type.isInstance(next); i++) {
            next = next.getCause();
        }
        return type.isInstance(next);
    }

    /** The wrappers of Spring's channels would give all dead letters the same kind of error. */
    private static Throwable unwrap(Throwable thrown) {
        Throwable next = thrown;
        for (int i = 0; i < MAX_CAUSES && next instanceof MessagingException && next.getCause() != null; i++) {
            next = next.getCause();
        }
        return next;
    }

    /** One delivery by the client. */
    private static final class Call {
        private final DefaultMQPushConsumer consumer;
        private @Nullable RuntimeException failure; // of the binder's last attempt
        private @Nullable RuntimeException functionFailure;

        Call(DefaultMQPushConsumer consumer) {
            this.consumer = consumer;
        }
    }

    /** Uses the consumer that has the message. A binding has one for each topic, and new ones after a rebind. */
    private final class Reports implements Sender {
        @Override
        public CompletableFuture<Void> send(OutgoingMessage message) {
            return Classic.reporter(current.get().consumer).send(message);
        }

        @Override
        public CompletableFuture<Void> report(String retryTopic, @Nullable String shard, Map<String, String> properties) {
            return Classic.reporter(current.get().consumer).report(retryTopic, shard, properties);
        }
    }
}
