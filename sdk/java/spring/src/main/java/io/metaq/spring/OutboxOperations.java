package io.metaq.spring;

import io.metaq.InvalidMessageException;
import io.metaq.MetaQException;
import io.metaq.OutgoingMessage;
import io.metaq.Sender;
import io.metaq.jdbc.Outbox;
import java.time.Duration;
import org.springframework.messaging.Message;

/**
 * Writes messages into the outbox, in the current transaction. {@link OutboxTemplate} implements it, and a unit test can mock it.
 *
 * <p>A destination is "topic" or "topic:tag". With Spring Cloud Stream, the name of an output binding can stand for the topic. A payload is converted as
 * RocketMQTemplate, RocketMQClientTemplate or StreamBridge converts it. To set keys or properties, pass a Spring {@link Message} with headers such as KEYS.
 *
 * <p>The methods throw {@link InvalidMessageException} for a message that can never be sent. The writing methods also throw IllegalStateException if no
 * transaction would commit the row, and {@link MetaQException} if the database fails.
 */
public interface OutboxOperations {
    /** Writes a message, which the relay sends after the commit. */
    void send(String destination, Object payload);

    /**
     * Writes a message that {@link #message} has begun.
     *
     * @return the ID that consumers and the console will see
     */
    String send(OutgoingMessage message);

    /**
     * Writes a message that keeps its order.
     *
     * @param orderKey messages with the same topic and key arrive in one queue, in the order of these calls
     */
    void sendOrderly(String destination, Object payload, String orderKey);

    /**
     * Writes a message that consumers get later.
     *
     * @param delay counts from this call, not from the commit
     */
    void sendDelayed(String destination, Object payload, Duration delay);

    /**
     * Sends a message directly, outside any transaction, and keeps it in the outbox if that fails. Use it for an outbox in a file.
     *
     * @return whether the server has the message already
     */
    boolean sendOrKeep(String destination, Object payload);

    /** Converts a payload without writing it, for {@link #send(OutgoingMessage)} and the methods of {@link Outbox} and {@link Sender}. */
    OutgoingMessage.Builder message(String destination, Object payload);
}
