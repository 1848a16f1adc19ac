package io.metaq.spring;

import com.alibaba.cloud.stream.binder.rocketmq.RocketMQMessageChannelBinder;
import com.alibaba.cloud.stream.binder.rocketmq.properties.RocketMQBinderConfigurationProperties;
import com.alibaba.cloud.stream.binder.rocketmq.properties.RocketMQProducerProperties;
import com.alibaba.cloud.stream.binder.rocketmq.utils.RocketMQUtils;
import io.metaq.InvalidMessageException;
import org.springframework.beans.BeanUtils;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.cloud.stream.binder.BinderFactory;
import org.springframework.cloud.stream.config.BindingProperties;
import org.springframework.cloud.stream.config.BindingServiceProperties;
import org.springframework.messaging.MessageChannel;

/** Reads the settings of Spring Cloud Stream's bindings. As for StreamBridge, a topic counts as a binding with the default settings. */
final class StreamBindings {
    private final BeanFactory beans;
    private final PrivateField<RocketMQBinderConfigurationProperties> binderSettings =
        new PrivateField<>(RocketMQMessageChannelBinder.class, "binderConfigurationProperties", RocketMQBinderConfigurationProperties.class);

    StreamBindings(BeanFactory beans) {
        this.beans = beans;
    }

    BindingServiceProperties all() {
        return beans.getBean(BindingServiceProperties.class);
    }

    /** Whether a name stands for a topic with another name. */
    boolean isAlias(String name) {
        BindingProperties binding = all().getBindings().get(name);
        return binding != null && binding.getDestination() != null && !binding.getDestination().equals(name);
    }

    boolean isRocketMQ(String name) {
        return anyBinder(name) instanceof RocketMQMessageChannelBinder;
    }

    private Object anyBinder(String name) {
        return beans.getBean(BinderFactory.class).getBinder(all().getBinder(name), MessageChannel.class);
    }

    RocketMQMessageChannelBinder binder(String name) {
        Object binder = anyBinder(name);
        if (!(binder instanceof RocketMQMessageChannelBinder)) {
            throw new InvalidMessageException(name + " is not bound to RocketMQ: set spring.cloud.stream.bindings." + name + ".binder");
        }
        return (RocketMQMessageChannelBinder) binder;
    }

    /** The settings of an output binding's producer, as a copy. */
    RocketMQProducerProperties producer(String name) {
        RocketMQMessageChannelBinder binder = binder(name);
        RocketMQProducerProperties settings = new RocketMQProducerProperties();
        BeanUtils.copyProperties(binder.getExtendedProducerProperties(name), settings, "producerType"); // the outbox replaces a transactional producer
        return RocketMQUtils.mergeRocketMQProperties(binderSettings.get(binder), settings);
    }
}
