package io.metaq.spring;

import io.metaq.Processor;
import io.metaq.classic.Classic;
import java.lang.reflect.Method;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListener;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.exception.RemotingException;
import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.apache.rocketmq.spring.core.RocketMQReplyListener;
import org.apache.rocketmq.spring.support.DefaultRocketMQListenerContainer;
import org.apache.rocketmq.spring.support.RocketMQUtil;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.messaging.Message;
import org.springframework.messaging.support.MessageBuilder;
import org.springframework.util.ClassUtils;

/** Wraps each listener of rocketmq-spring, before its consumer starts. */
final class RocketMQSpringListeners implements BeanPostProcessor, Listeners.Stack {
    private static final Logger CONTAINER_LOG = LoggerFactory.getLogger(DefaultRocketMQListenerContainer.class);

    private final ListableBeanFactory beans; // asked late, so that a post-processor does not create the application's beans early

    RocketMQSpringListeners(ListableBeanFactory beans) {
        this.beans = beans;
    }

    @Override
    public boolean wraps(String beanName) {
        return beans.findAnnotationOnBean(beanName, RocketMQMessageListener.class) != null;
    }

    @Override
    public Object postProcessBeforeInitialization(Object bean, String name) {
        if ((bean instanceof RocketMQListener || bean instanceof RocketMQReplyListener) && beans.containsBeanDefinition(name)) {
            beans.getBean(Listeners.class).name(bean, name);
        }
        return bean;
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        if (bean instanceof DefaultRocketMQListenerContainer) {
            DefaultRocketMQListenerContainer container = (DefaultRocketMQListenerContainer) bean;
            if (container.getConsumer().getMessageListener().getClass().getEnclosingClass() == DefaultRocketMQListenerContainer.class) {
                wrapContainer(container, name);
            } else {
                wrapCustom(container);
            }
        }
        return bean;
    }

    private ListenerBinding bind(DefaultRocketMQListenerContainer container, @Nullable Method method, Consumer<Processor.Builder> settings) {
        Object listener = container.getRocketMQListener() != null ? container.getRocketMQListener() : container.getRocketMQReplyListener();
        @SuppressWarnings("deprecation") // no other method has the topics that prepareStart has added
        Set<String> topics = container.getConsumer().getDefaultMQPushConsumerImpl().getSubscriptionInner().keySet();
        return beans.getBean(Listeners.class).bind(listener, method, container.getConsumerGroup(), String.join(",", topics),
            Classic.reporter(container.getConsumer()), settings);
    }

    /** The application has registered a listener of the client, as for batches. */
    private void wrapCustom(DefaultRocketMQListenerContainer container) {
        DefaultMQPushConsumer consumer = container.getConsumer();
        MessageListener custom = consumer.getMessageListener();
        Processor processor = bind(container, null, settings -> { }).processor();
        if (custom instanceof MessageListenerOrderly) {
            consumer.registerMessageListener(Classic.orderlyBatchListener(processor, consumer, (MessageListenerOrderly) custom));
        } else {
            consumer.registerMessageListener(Classic.batchListener(processor, (MessageListenerConcurrently) custom));
        }
    }

    /** The container's own listener hides exceptions, so its handleMessage is called directly, and its log lines are kept. */
    private void wrapContainer(DefaultRocketMQListenerContainer container, String name) {
        if (!ClassUtils.hasMethod(DefaultRocketMQListenerContainer.class, "handleMessage", MessageExt.class)) {
            throw new IllegalStateException("the class path has a rocketmq-spring that MetaQ's starter cannot wrap: use rocketmq-spring-boot-starter 2.3.6");
        }
        Class<?> kind = container.getRocketMQListener() != null ? RocketMQListener.class : RocketMQReplyListener.class;
        ListenerBinding binding = bind(container, ClassUtils.getMethod(kind, "onMessage", Object.class), settings -> settings.logFailuresWith((message, e) ->
            CONTAINER_LOG.warn("consume message failed. messageId:{}, topic:{}, reconsumeTimes:{}", message.id(), message.topic(), message.retries(), e)));
        if (binding.processesOnce()) {
            intercept(container, binding);
        }
        DefaultMQPushConsumer consumer = container.getConsumer();
        if (consumer.getMessageListener() instanceof MessageListenerOrderly) {
            MessageListenerOrderly wrapped = Classic.orderlyListener(binding.processor(), consumer, (one, context) -> {
                handle(name, one.get(0));
                return ConsumeOrderlyStatus.SUCCESS;
            });
            consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
                context.setSuspendCurrentQueueTimeMillis(container.getSuspendCurrentQueueTimeMillis());
                return wrapped.consumeMessage(messages, context);
            });
        } else {
            consumer.registerMessageListener(Classic.listener(binding.processor(), (one, context) -> {
                context.setDelayLevelWhenNextConsume(container.getDelayLevelWhenNextConsume());
                handle(name, one.get(0));
                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            }));
        }
    }

    @SuppressWarnings("unchecked") // the container has raw types, and has read the type of the messages already
    private static void intercept(DefaultRocketMQListenerContainer container, ListenerBinding binding) {
        binding.intercept();
        RocketMQListener<Object> listener = container.getRocketMQListener();
        if (listener != null) {
            container.setRocketMQListener(message -> binding.invoke(() -> {
                listener.onMessage(message);
                return null;
            }));
            return;
        }
        RocketMQReplyListener<Object, Object> replying = container.getRocketMQReplyListener();
        binding.keepReplies(reply -> {
            Message<?> converted = container.getMessageConverter().toMessage(reply, MessageBuilder.withPayload(reply).build().getHeaders());
            return RocketMQUtil.convertToRocketMessage(container.getMessageConverter(), container.getCharset(), container.getTopic(),
                Objects.requireNonNull(converted, "the message converter cannot write the reply")).getBody();
        });
        container.setRocketMQReplyListener(message -> {
            Object reply = binding.invoke(() -> replying.onMessage(message));
            if (reply instanceof ListenerBinding.Duplicate && ((ListenerBinding.Duplicate) reply).reply == null) {
                throw new NoReply();
            }
            return reply instanceof ListenerBinding.Duplicate ? ((ListenerBinding.Duplicate) reply).reply : reply;
        });
    }

    /** The bean is looked up, because applications put aspects around handleMessage. */
    private void handle(String containerName, MessageExt message) {
        CONTAINER_LOG.debug("received msg: {}", message);
        long start = System.currentTimeMillis();
        try {
            beans.getBean(containerName, DefaultRocketMQListenerContainer.class).handleMessage(message);
        } catch (NoReply e) {
            return;
        } catch (MQClientException | RemotingException | InterruptedException e) {
            throw Reflection.rethrow(e);
        }
        CONTAINER_LOG.debug("consume {} cost: {} ms", message.getMsgId(), System.currentTimeMillis() - start);
    }

    /** Keeps the container from answering a duplicate whose reply is not stored. */
    private static final class NoReply extends RuntimeException {
        private static final long serialVersionUID = 1;

        NoReply() {
            super(null, null, false, false);
        }
    }
}
