package io.metaq.spring;

import com.alibaba.cloud.stream.binder.rocketmq.RocketMQMessageChannelBinder;
import com.alibaba.cloud.stream.binder.rocketmq.integration.inbound.RocketMQInboundChannelAdapter;
import io.metaq.Processor;
import io.metaq.classic.Classic;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.cloud.stream.binder.AbstractMessageChannelBinder;
import org.springframework.cloud.stream.binder.BinderCustomizer;
import org.springframework.cloud.stream.binder.BindingCreatedEvent;
import org.springframework.cloud.stream.binder.DefaultBinderFactory;
import org.springframework.cloud.stream.binder.DefaultBinding;
import org.springframework.cloud.stream.binder.ExtendedConsumerProperties;
import org.springframework.cloud.stream.config.ConsumerEndpointCustomizer;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.Lifecycle;
import org.springframework.core.PriorityOrdered;
import org.springframework.integration.channel.DirectChannel;
import org.springframework.integration.core.MessageProducer;

/**
 * Shows each consumer of the RocketMQ binder to {@link StreamListeners} before it starts, also when a binding is made again.
 *
 * <p>The binder makes its client after the endpoint customizer has run, and starts the client at once. So the customizer turns the automatic start off,
 * and the event at the end of the same call starts the client. The application's own customizers and event listeners still run.
 */
final class StreamBinderHook implements BeanPostProcessor, PriorityOrdered {
    private final BeanFactory beans;
    private final PrivateField<BinderCustomizer> binderCustomizer = new PrivateField<>(DefaultBinderFactory.class, "binderCustomizer", BinderCustomizer.class);
    private final PrivateField<ConsumerEndpointCustomizer<MessageProducer>> endpointCustomizer =
        new PrivateField<>(AbstractMessageChannelBinder.class, "consumerCustomizer", ConsumerEndpointCustomizer.class);
    private final PrivateField<ApplicationEventPublisher> publisher =
        new PrivateField<>(AbstractMessageChannelBinder.class, "applicationEventPublisher", ApplicationEventPublisher.class);
    private final PrivateField<ExtendedConsumerProperties<?>> settings =
        new PrivateField<>(RocketMQInboundChannelAdapter.class, "extendedConsumerProperties", ExtendedConsumerProperties.class);
    private final PrivateField<DefaultMQPushConsumer> client =
        new PrivateField<>(RocketMQInboundChannelAdapter.class, "pushConsumer", DefaultMQPushConsumer.class);
    private final PrivateField<Lifecycle> endpoint = new PrivateField<>(DefaultBinding.class, "lifecycle", Lifecycle.class);
    private final PrivateField<Object> channel = new PrivateField<>(DefaultBinding.class, "target", Object.class);
    /** The settings whose automatic start is turned off. They stay here if a binding fails, because its next attempt has the same object. */
    private final Set<ExtendedConsumerProperties<?>> postponed = ConcurrentHashMap.newKeySet();
    private final Set<Object> binders = new HashSet<>();

    StreamBinderHook(BeanFactory beans) {
        this.beans = beans;
        // This call refuses a client that is too old. During a binding, Spring Cloud Stream would hide that error and consume nothing.
        Classic.listener(Processor.builder("check").build(), (messages, context) -> ConsumeConcurrentlyStatus.RECONSUME_LATER);
    }

    /** The priority lets this class see the beans that other post-processors depend on. */
    @Override
    public int getOrder() {
        return LOWEST_PRECEDENCE;
    }

    @Override
    public Object postProcessBeforeInitialization(Object bean, String name) {
        if (bean instanceof DefaultBinderFactory) {
            BinderCustomizer own = binderCustomizer.find(bean); // the factory takes only one, so a bean would displace the application's
            binderCustomizer.set(bean, (binder, binderName) -> {
                if (own != null) {
                    own.customize(binder, binderName);
                }
                install(binder);
            });
        }
        return bean;
    }

    synchronized boolean isInstalled(Object binder) {
        return binders.contains(binder);
    }

    private synchronized void install(Object candidate) {
        if (!(candidate instanceof RocketMQMessageChannelBinder)) {
            return;
        }
        RocketMQMessageChannelBinder binder = (RocketMQMessageChannelBinder) candidate;
        if (!(endpointCustomizer.get(binder) instanceof Postponer)) {
            binder.setConsumerEndpointCustomizer(new Postponer(endpointCustomizer.get(binder)));
        }
        if (binders.add(binder)) {
            ApplicationEventPublisher own = publisher.get(binder);
            binder.setApplicationEventPublisher(event -> {
                if (event instanceof BindingCreatedEvent) {
                    created((DefaultBinding<?>) ((BindingCreatedEvent) event).getSource());
                }
                own.publishEvent(event);
            });
        }
    }

    private void created(DefaultBinding<?> binding) {
        Lifecycle adapter = endpoint.find(binding);
        if (adapter instanceof RocketMQInboundChannelAdapter) {
            DefaultMQPushConsumer consumer = client.find(adapter);
            if (consumer != null) { // a disabled binding has none
                beans.getBean(StreamListeners.class).wrap(binding.getBindingName(), (RocketMQInboundChannelAdapter) adapter, consumer);
            }
            if (postponed.remove(settings.get(adapter))) {
                settings.get(adapter).setAutoStartup(true);
                adapter.start();
            }
        } else if (!binding.isInput() && channel.get(binding) instanceof DirectChannel) {
            beans.getBean(StreamResults.class).watch(binding.getBindingName(), (DirectChannel) channel.get(binding));
        }
    }

    private final class Postponer implements ConsumerEndpointCustomizer<MessageProducer> {
        private final ConsumerEndpointCustomizer<MessageProducer> own;

        Postponer(ConsumerEndpointCustomizer<MessageProducer> own) {
            this.own = own;
        }

        @Override
        public void configure(MessageProducer adapter, String topic, @Nullable String group) {
            own.configure(adapter, topic, group);
            ExtendedConsumerProperties<?> consumer = settings.get(adapter);
            if (consumer.isAutoStartup()) {
                postponed.add(consumer);
                consumer.setAutoStartup(false);
            }
        }
    }
}
