package io.metaq.spring;

import io.metaq.InvalidMessageException;
import io.metaq.OutgoingMessage;
import io.metaq.jdbc.Outbox;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.springframework.messaging.Message;
import org.springframework.messaging.support.MessageBuilder;
import org.springframework.util.StringUtils;

/** The starter's bean for {@link OutboxOperations}. All threads may use it. */
public final class OutboxTemplate implements OutboxOperations {
    // Spring reads the types of all fields and methods, so only the constructor may name a type of rocketmq-spring.
    private final Outbox outbox;
    private final List<Conversion> conversions;

    /** Makes a template that converts payloads with the message converter and the charset of a RocketMQTemplate. */
    public OutboxTemplate(Outbox outbox, RocketMQTemplate template) {
        this(Collections.singletonList(new RocketMQSpringConversion(template)), outbox);
    }

    /** The first conversion takes the destinations that none claims. */
    OutboxTemplate(List<Conversion> conversions, Outbox outbox) {
        this.outbox = outbox;
        this.conversions = conversions;
    }

    @Override
    public void send(String destination, Object payload) {
        send(message(destination, payload).build());
    }

    @Override
    public String send(OutgoingMessage message) {
        outbox.send(message);
        return message.id();
    }

    @Override
    public void sendOrderly(String destination, Object payload, String orderKey) {
        send(message(destination, payload).orderKey(orderKey).build());
    }

    @Override
    public void sendDelayed(String destination, Object payload, Duration delay) {
        send(message(destination, payload).delay(delay).build());
    }

    @Override
    public boolean sendOrKeep(String destination, Object payload) {
        return outbox.sendOrKeep(message(destination, payload).build());
    }

    @Override
    public OutgoingMessage.Builder message(String destination, Object payload) {
        if (!StringUtils.hasText(destination) || destination.startsWith(":")) {
            throw new InvalidMessageException("the destination has no topic: use \"topic\" or \"topic:tag\"");
        }
        Message<?> message = payload instanceof Message ? (Message<?>) payload : MessageBuilder.withPayload(payload).build();
        return conversions.stream().filter(conversion -> conversion.claims(destination)).findFirst().orElse(conversions.get(0)).convert(destination, message);
    }
}
