package io.metaq.grpc;

import io.metaq.Delivery;
import io.metaq.bodies.LargeBodies;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.MessageListener;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.jspecify.annotations.Nullable;

/** A message of the gRPC client, with its listener. */
final class GrpcDelivery implements Delivery {
    private final MessageView message;
    private final MessageListener listener;
    private final Map<String, String> properties;

    GrpcDelivery(MessageView message, MessageListener listener) {
        this.message = message;
        this.listener = listener;
        this.properties = message.getProperties();
    }

    @Override
    public String id() {
        return properties.getOrDefault(GrpcSender.ID, message.getMessageId().toString()); // other servers pass the property on
    }

    @Override
    public String topic() {
        return message.getTopic();
    }

    @Override
    public int retries() {
        return message.getDeliveryAttempt() - 1;
    }

    @Override
    public @Nullable String shard() {
        return null;
    }

    @Override
    public @Nullable String property(String name) {
        return "KEYS".equals(name) ? String.join(" ", message.getKeys()) : properties.get(name);
    }

    @Override
    public byte[] body() {
        return bytes(message.getBody());
    }

    static byte[] bytes(ByteBuffer buffer) {
        byte[] bytes = new byte[buffer.remaining()];
        buffer.duplicate().get(bytes);
        return bytes;
    }

    @Override
    public boolean deliver(byte @Nullable [] largeBody) {
        return listener.consume(largeBody == null ? message : withBody(largeBody)) == ConsumeResult.SUCCESS;
    }

    /** A proxy, because each release of the client adds methods to the interface. */
    private MessageView withBody(byte[] body) {
        Map<String, String> others = new HashMap<>(properties);
        others.remove(LargeBodies.PROPERTY);
        return (MessageView) Proxy.newProxyInstance(MessageView.class.getClassLoader(), new Class<?>[] {MessageView.class}, (proxy, method, arguments) -> {
            switch (method.getName()) {
                case "getBody":
                    return ByteBuffer.wrap(body).asReadOnlyBuffer();
                case "getProperties":
                    return others;
                default:
                    return method.invoke(message, arguments);
            }
        });
    }
}
