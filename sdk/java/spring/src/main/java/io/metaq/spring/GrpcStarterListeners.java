package io.metaq.spring;

import io.metaq.Sender;
import io.metaq.grpc.Grpc;
import org.apache.rocketmq.client.annotation.RocketMQMessageListener;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.PushConsumerBuilder;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.core.RocketMQListener;
import org.apache.rocketmq.client.support.DefaultListenerContainer;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.PriorityOrdered;
import org.springframework.util.ClassUtils;

/** Wraps each listener of the gRPC starter, before its consumer starts. */
final class GrpcStarterListeners implements BeanPostProcessor, PriorityOrdered, Listeners.Stack {
    private final ListableBeanFactory beans; // asked late, so that a post-processor does not create the application's beans early

    GrpcStarterListeners(ListableBeanFactory beans) {
        this.beans = beans;
    }

    /** The priority lets this class see the beans that other post-processors depend on. */
    @Override
    public int getOrder() {
        return LOWEST_PRECEDENCE;
    }

    @Override
    public boolean wraps(String beanName) {
        return beans.findAnnotationOnBean(beanName, RocketMQMessageListener.class) != null;
    }

    @Override
    public Object postProcessBeforeInitialization(Object bean, String name) {
        if (bean instanceof RocketMQListener && beans.containsBeanDefinition(name)) {
            beans.getBean(Listeners.class).name(bean, name);
        }
        return bean;
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        if (bean instanceof DefaultListenerContainer) {
            wrap((DefaultListenerContainer) bean);
        }
        return bean;
    }

    private void wrap(DefaultListenerContainer container) {
        RocketMQListener listener = container.getMessageListener();
        PushConsumerBuilder consumer = container.getPushConsumerBuilder();
        Sender reports = GrpcStarterConfiguration.senderLike(consumer, beans.getBean(Producers.class)); // a report needs the consumer's key
        ListenerBinding binding = beans.getBean(Listeners.class).bind(listener, ClassUtils.getMethod(RocketMQListener.class, "consume", MessageView.class),
            container.getConsumerGroup(), container.getTopic(), reports, settings -> { });
        binding.intercept();
        binding.failsIf(result -> result != ConsumeResult.SUCCESS);
        consumer.setMessageListener(Grpc.listener(binding.processor(), message -> {
            Object result = binding.invoke(() -> listener.consume(message));
            return result instanceof ListenerBinding.Duplicate ? ConsumeResult.SUCCESS : (ConsumeResult) result;
        }));
    }
}
