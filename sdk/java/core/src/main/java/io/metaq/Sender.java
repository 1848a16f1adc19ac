package io.metaq;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** An application's producer, as metaq-classic and metaq-grpc wrap it. All threads may use it. */
public interface Sender {
    /**
     * Starts to send a message. A repeat goes to the same queue.
     *
     * @return a future that completes when the server has stored the message, and fails with {@link InvalidMessageException} if a repeat cannot help
     */
    CompletableFuture<Void> send(OutgoingMessage message);

    /**
     * Sends the report of a failed attempt to a group's retry topic. {@link Processor} calls it.
     *
     * @param shard that has the failed message, or null if the client does not tell
     */
    CompletableFuture<Void> report(String retryTopic, @Nullable String shard, Map<String, String> properties);
}
