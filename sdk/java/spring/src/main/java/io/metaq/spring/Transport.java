package io.metaq.spring;

import io.metaq.OutgoingMessage;
import io.metaq.Sender;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** The producers of one Spring integration of RocketMQ. It is no {@link Sender} itself, so that an application has one bean of that type. */
interface Transport {
    Sender sender();

    /** Whether only this integration knows where the message goes. */
    default boolean claims(OutgoingMessage message) {
        return false;
    }

    /** The first transport takes the reports, and the messages that none claims. */
    static Sender combine(List<Transport> transports) {
        Sender first = transports.get(0).sender();
        return transports.size() == 1 ? first : new Sender() {
            @Override
            public CompletableFuture<Void> send(OutgoingMessage message) {
                for (Transport transport : transports) {
                    if (transport.claims(message)) {
                        return transport.sender().send(message);
                    }
                }
                return first.send(message);
            }

            @Override
            public CompletableFuture<Void> report(String retryTopic, @Nullable String shard, Map<String, String> properties) {
                return first.report(retryTopic, shard, properties);
            }
        };
    }
}
