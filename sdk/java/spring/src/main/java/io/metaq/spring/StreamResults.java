package io.metaq.spring;

import io.metaq.Once;
import io.metaq.jdbc.JdbcOnce;
import io.metaq.jdbc.Outbox;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.cloud.stream.binder.BinderHeaders;
import org.springframework.integration.channel.DirectChannel;
import org.springframework.integration.dispatcher.UnicastingDispatcher;
import org.springframework.messaging.Message;
import org.springframework.messaging.MessageHandler;

/**
 * Writes the results of a function with {@link ProcessOnce} into the outbox, so that they commit together with the record. A duplicate does not run the
 * function, so a result that was sent after the commit could be lost. If no outbox shares the transaction, the binder sends it before the commit.
 */
final class StreamResults {
    private static final String SEND_TO = "spring.cloud.stream.sendto.destination";

    private final PrivateField<UnicastingDispatcher> dispatcher = new PrivateField<>(DirectChannel.class, "dispatcher", UnicastingDispatcher.class);
    private final PrivateField<MessageHandler> onlyHandler = new PrivateField<>(UnicastingDispatcher.class, "theOneHandler", MessageHandler.class);
    private final ThreadLocal<Set<String>> currentOutputs = new ThreadLocal<>();
    private final BeanFactory beans;
    private final StreamConversion conversion;
    private volatile boolean needed;

    StreamResults(BeanFactory beans, StreamConversion conversion) {
        this.beans = beans;
        this.conversion = conversion;
    }

    /** Returns what calls a function that has these output bindings. */
    Consumer<Runnable> callerFor(Set<String> outputs) {
        if (outputs.isEmpty() || !isAtomic()) {
            return Runnable::run;
        }
        needed = true;
        return function -> {
            currentOutputs.set(outputs);
            try {
                function.run();
            } finally {
                currentOutputs.remove();
            }
        };
    }

    private boolean isAtomic() {
        return beans.getBeanProvider(Outbox.class).getIfUnique() != null && beans.getBean(MetaQProperties.class).getOutbox().getFile() == null
            && beans.getBeanProvider(Once.class).getIfUnique() instanceof JdbcOnce;
    }

    /** Wraps the binder's handler of an output channel, which comes after the channel's interceptors. */
    void watch(String name, DirectChannel channel) {
        UnicastingDispatcher handlers = dispatcher.get(channel);
        MessageHandler own = onlyHandler.find(handlers);
        if (needed && own != null && !(own instanceof Output)) {
            handlers.addHandler(new Output(name, own));
            handlers.removeHandler(own);
        }
    }

    private final class Output implements MessageHandler {
        private final String name;
        private final MessageHandler binder;

        Output(String name, MessageHandler binder) {
            this.name = name;
            this.binder = binder;
        }

        @Override
        public void handleMessage(Message<?> message) {
            Set<String> outputs = currentOutputs.get();
            boolean result = outputs != null && (outputs.contains(name) || name.equals(message.getHeaders().get(SEND_TO)));
            if (result && conversion.unsupportedSetting(name) == null) {
                Object partition = message.getHeaders().get(BinderHeaders.PARTITION_HEADER);
                beans.getBean(Outbox.class).send(conversion.outgoing(name, message).orderKey(Objects.toString(partition, null)).build());
            } else {
                binder.handleMessage(message);
            }
        }
    }
}
