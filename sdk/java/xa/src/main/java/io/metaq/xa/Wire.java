package io.metaq.xa;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.util.List;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageDecoder;

/** MetaQ's own requests in the classic protocol. */
final class Wire {
    static final int PREPARE = 30005;
    static final int COMMIT = 30006;
    static final int ROLLBACK = 30007;
    static final int RECOVER = 30008;
    static final int FORGET = 30009;

    static final int ANY_QUEUE = -1;

    /** A frame has at most 16 MiB. A broker answers a larger one by closing the connection, which would leave the outcome unknown. */
    static final int MAX_BODY = (16 << 20) - (64 << 10);

    private static final byte MESSAGE = 1;
    private static final byte RECEIPT = 2;

    private Wire() {
    }

    static byte[] message(Message message, int queue, long born) {
        byte[] topic = message.getTopic().getBytes(UTF_8);
        String text = MessageDecoder.messageProperties2String(message.getProperties());
        byte[] properties = (text.isEmpty() || text.endsWith("\2") ? text : text + "\2").getBytes(UTF_8); // client 5.1.4 omits the last separator
        byte[] body = message.getBody();
        return ByteBuffer.allocate(33 + topic.length + properties.length + body.length).put(MESSAGE)
            .putInt(topic.length).put(topic)
            .putInt(queue).putInt(0).putInt(message.getFlag()).putLong(born)
            .putInt(properties.length).put(properties)
            .putInt(body.length).put(body).array();
    }

    static byte[] receipt(Receipt receipt) {
        byte[] group = receipt.group.getBytes(UTF_8);
        byte[] topic = receipt.topic.getBytes(UTF_8);
        byte[] text = receipt.text.getBytes(UTF_8);
        return ByteBuffer.allocate(13 + group.length + topic.length + text.length).put(RECEIPT)
            .putInt(group.length).put(group)
            .putInt(topic.length).put(topic)
            .putInt(text.length).put(text).array();
    }

    static byte[] join(List<byte[]> items) {
        ByteBuffer body = ByteBuffer.allocate(items.stream().mapToInt(item -> item.length).sum());
        items.forEach(body::put);
        return body.array();
    }
}
