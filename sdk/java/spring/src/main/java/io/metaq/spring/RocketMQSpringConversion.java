package io.metaq.spring;

import io.metaq.OutgoingMessage;
import io.metaq.classic.Classic;
import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.apache.rocketmq.spring.support.RocketMQUtil;
import org.springframework.messaging.Message;
import org.springframework.messaging.converter.MessageConverter;

/** Converts messages as RocketMQTemplate does. */
final class RocketMQSpringConversion implements Conversion {
    private final RocketMQTemplate template;

    RocketMQSpringConversion(RocketMQTemplate template) {
        this.template = template;
    }

    @Override
    public OutgoingMessage.Builder convert(String destination, Message<?> message) {
        MessageConverter converter = template.getMessageConverter();
        return Classic.outgoing(Conversion.requireBody(
            RocketMQUtil.convertToRocketMessage(converter, template.getCharset(), destination, Conversion.serialize(converter, message))));
    }
}
