package io.metaq.spring;

import io.metaq.InvalidMessageException;
import io.metaq.OutgoingMessage;
import org.jspecify.annotations.Nullable;
import org.springframework.messaging.Message;
import org.springframework.messaging.converter.MessageConverter;

/** Makes a message for the outbox as the own sends of one Spring integration of RocketMQ make it. */
interface Conversion {
    OutgoingMessage.Builder convert(String destination, Message<?> message);

    /** Whether only this integration knows the destination. */
    default boolean claims(String destination) {
        return false;
    }

    static Message<?> serialize(MessageConverter converter, Message<?> message) {
        Message<?> converted = converter.toMessage(message.getPayload(), message.getHeaders());
        if (converted == null) {
            throw new InvalidMessageException("the template's message converter cannot write a " + message.getPayload().getClass().getName());
        }
        return converted;
    }

    /** Each integration converts an empty body to null. */
    static <T> T requireBody(@Nullable T converted) {
        if (converted == null) {
            throw new InvalidMessageException("the body is empty: RocketMQ's Java clients need at least one byte");
        }
        return converted;
    }
}
