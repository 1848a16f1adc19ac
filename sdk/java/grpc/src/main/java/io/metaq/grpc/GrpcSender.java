package io.metaq.grpc;

import io.metaq.DelayLevels;
import io.metaq.InvalidMessageException;
import io.metaq.OutgoingMessage;
import io.metaq.Sender;
import java.io.IOException;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.message.MessageBuilder;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.java.exception.BadRequestException;
import org.apache.rocketmq.client.java.exception.PayloadTooLargeException;
import org.apache.rocketmq.client.java.exception.RequestHeaderFieldsTooLargeException;
import org.jspecify.annotations.Nullable;

/** Sends with a producer of the gRPC client. */
final class GrpcSender implements Sender {
    /** The client makes a new ID for each call. MetaQ takes this property in its place. */
    static final String ID = "METAQ_ID";

    private final Producer producer;
    private final ClientServiceProvider provider = ClientServiceProvider.loadService();

    GrpcSender(Producer producer) {
        this.producer = Objects.requireNonNull(producer, "producer");
    }

    @Override
    public CompletableFuture<Void> send(OutgoingMessage outgoing) {
        return send(() -> {
            MessageBuilder message = builder(outgoing.topic(), outgoing.body(), outgoing.properties()).addProperty(ID, outgoing.id())
                .setKeys(outgoing.keys().toArray(new String[0]));
            if (outgoing.tag() != null) {
                message.setTag(outgoing.tag());
            }
            // A time that has passed is sent too: a topic may accept only delayed messages. The client allows no group beside it.
            if (outgoing.delayLevel() > 0) {
                message.setDeliveryTimestamp(System.currentTimeMillis() + DelayLevels.millis(outgoing.delayLevel()));
            } else if (outgoing.deliverAt() != 0) {
                message.setDeliveryTimestamp(outgoing.deliverAt());
            } else if (outgoing.orderKey() != null) {
                message.setMessageGroup(outgoing.orderKey());
            }
            return message;
        });
    }

    @Override
    public CompletableFuture<Void> report(String retryTopic, @Nullable String shard, Map<String, String> properties) {
        return send(() -> builder(retryTopic, new byte[1], properties));
    }

    private MessageBuilder builder(String topic, byte[] body, Map<String, String> properties) {
        MessageBuilder message = provider.newMessageBuilder().setTopic(topic).setBody(body);
        properties.forEach(message::addProperty);
        return message;
    }

    private CompletableFuture<Void> send(Supplier<MessageBuilder> message) {
        CompletableFuture<Void> result = new CompletableFuture<>();
        try {
            producer.sendAsync(message.get().build()).whenComplete((receipt, e) -> {
                if (e == null) {
                    result.complete(null);
                } else {
                    result.completeExceptionally(classify(e));
                }
            });
        } catch (RuntimeException e) {
            result.completeExceptionally(classify(e));
        }
        return result;
    }

    private static Throwable classify(Throwable e) {
        for (Throwable t = e; t != null; t = t.getCause()) {
            boolean tooLarge = t instanceof IOException && String.valueOf(t.getMessage()).contains("body size exceeds"); // the client's own check
            if (tooLarge || t instanceof BadRequestException || t instanceof PayloadTooLargeException || t instanceof RequestHeaderFieldsTooLargeException
                || t == e && t instanceof IllegalArgumentException) {
                return new InvalidMessageException(t.getMessage(), t);
            }
        }
        return e;
    }
}
