package io.metaq.spring;

import io.metaq.InvalidMessageException;
import io.metaq.OutgoingMessage;
import io.metaq.grpc.Grpc;
import java.util.Arrays;
import java.util.Objects;
import org.apache.rocketmq.client.core.RocketMQClientTemplate;
import org.apache.rocketmq.client.support.RocketMQUtil;
import org.springframework.messaging.Message;
import org.springframework.messaging.converter.MessageConverter;
import org.springframework.messaging.support.MessageBuilder;
import org.springframework.util.StringUtils;

/** Converts messages as RocketMQClientTemplate does. */
final class GrpcStarterConversion implements Conversion {
    private final RocketMQClientTemplate template;

    GrpcStarterConversion(RocketMQClientTemplate template) {
        this.template = template;
    }

    @Override
    public OutgoingMessage.Builder convert(String destination, Message<?> message) {
        MessageConverter converter = template.getMessageConverter();
        // The template would send this header as a property too, whose name is reserved.
        Object keys = message.getHeaders().get("KEYS");
        Message<?> serialized = Conversion.serialize(converter, MessageBuilder.fromMessage(message).removeHeader("KEYS").build());
        try {
            OutgoingMessage.Builder outgoing = Grpc.outgoing(Conversion.requireBody(
                RocketMQUtil.convertToClientMessage(converter, template.getCharset(), destination, serialized, null, null)));
            Arrays.stream(StringUtils.tokenizeToStringArray(Objects.toString(keys, ""), " ")).forEach(outgoing::key);
            return outgoing;
        } catch (IllegalArgumentException e) {
            throw new InvalidMessageException("the gRPC client refuses the message for " + destination + ": " + e.getMessage(), e);
        }
    }
}
