package io.metaq.spring;

import com.alibaba.cloud.stream.binder.rocketmq.properties.RocketMQProducerProperties;
import com.alibaba.cloud.stream.binder.rocketmq.support.RocketMQMessageConverterSupport;
import io.metaq.InvalidMessageException;
import io.metaq.OutgoingMessage;
import io.metaq.classic.Classic;
import java.util.Arrays;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.cloud.function.context.FunctionCatalog;
import org.springframework.cloud.function.context.catalog.SimpleFunctionRegistry.FunctionInvocationWrapper;
import org.springframework.cloud.function.core.FunctionInvocationHelper;
import org.springframework.cloud.stream.binder.HeaderMode;
import org.springframework.cloud.stream.binder.PartitionKeyExtractorStrategy;
import org.springframework.cloud.stream.binder.ProducerProperties;
import org.springframework.cloud.stream.function.StreamBridge;
import org.springframework.integration.channel.AbstractMessageChannel;
import org.springframework.integration.config.GlobalChannelInterceptorProcessor;
import org.springframework.integration.expression.ExpressionUtils;
import org.springframework.messaging.Message;
import org.springframework.messaging.support.MessageBuilder;
import org.springframework.util.StringUtils;

/** Converts messages as StreamBridge and the RocketMQ binder do, with the content type, the interceptors and the partition key of the binding. */
final class StreamConversion implements Conversion {
    private final BeanFactory beans;
    private final StreamBindings bindings;
    private final Map<String, Output> outputs = new ConcurrentHashMap<>();

    StreamConversion(BeanFactory beans, StreamBindings bindings) {
        this.beans = beans;
        this.bindings = bindings;
    }

    @Override
    public boolean claims(String destination) {
        String name = destination.split(":", 2)[0];
        return bindings.isAlias(name) && (outputs.containsKey(name) || bindings.isRocketMQ(name));
    }

    @Override
    public OutgoingMessage.Builder convert(String destination, Message<?> message) {
        String[] parts = destination.split(":", 2);
        OutgoingMessage.Builder outgoing = outputs.computeIfAbsent(parts[0], Output::new).convert(message);
        return parts.length > 1 && !parts[1].isEmpty() ? outgoing.tag(parts[1]) : outgoing;
    }

    /** Converts a message that has passed the binding's channel. */
    OutgoingMessage.Builder outgoing(String name, Message<?> serialized) {
        String topic = bindings.all().getBindingDestination(name);
        org.apache.rocketmq.common.message.Message message = Conversion.requireBody(RocketMQMessageConverterSupport.convertMessage2MQ(topic, serialized));
        // A function's result may have the headers of its input, but has not failed yet.
        message.getProperties().keySet().removeAll(Arrays.asList("METAQ_ERROR", "METAQ_ERROR_KIND", "LAST_ATTEMPT"));
        return Classic.outgoing(message).property(StreamTransport.BINDING, name);
    }

    /** The setting of an output binding that an outbox cannot follow, if there is one. */
    @Nullable String unsupportedSetting(String name) {
        ProducerProperties common = bindings.all().getProducerProperties(name);
        RocketMQProducerProperties own = bindings.producer(name);
        if (!own.getEnabled()) {
            return "enabled=false";
        }
        if (StringUtils.hasText(own.getMessageQueueSelector())) {
            return "message-queue-selector";
        }
        if (common.getPartitionSelectorExpression() != null || StringUtils.hasText(common.getPartitionSelectorName())) {
            return "a partition selector";
        }
        return common.getHeaderMode() == HeaderMode.embeddedHeaders ? "header-mode=embeddedHeaders" : null;
    }

    private final class Output {
        private final String name;
        private final ProducerProperties settings;
        private final FunctionInvocationWrapper serializer;

        Output(String name) {
            String unsupported = unsupportedSetting(name);
            if (unsupported != null) {
                throw new InvalidMessageException("the binding " + name + " has " + unsupported + ", which an outbox cannot follow: use another binding");
            }
            this.name = name;
            settings = bindings.all().getProducerProperties(name);
            beans.getBean(StreamBridge.class).afterSingletonsInstantiated(); // registers the function, if the application is still starting
            serializer = beans.getBean(FunctionCatalog.class).lookup("streamBridge", bindings.all().getBindingProperties(name).getContentType());
        }

        OutgoingMessage.Builder convert(Message<?> message) {
            // StreamBridge names this protocol for all binders but RabbitMQ's. It decides the header names of a CloudEvent.
            Message<?> marked = MessageBuilder.fromMessage(message).setHeaderIfAbsent("target-protocol", "kafka").build();
            OutgoingMessage.Builder outgoing = outgoing(name, intercept(settings.isUseNativeEncoding() ? marked : serialize(marked)));
            return settings.isPartitioned() ? outgoing.orderKey(partitionKey(message)) : outgoing;
        }

        private synchronized Message<?> serialize(Message<?> message) {
            Object result = serializer.apply(message);
            if (!(result instanceof Message)) {
                throw new InvalidMessageException("no message converter writes a " + message.getPayload().getClass().getName() + " for " + name);
            }
            FunctionInvocationHelper<?> helper = beans.getBean(FunctionInvocationHelper.class);
            return (Message<?>) helper.postProcessResult(result, null);
        }

        private Message<?> intercept(Message<?> message) {
            AtomicReference<Message<?>> result = new AtomicReference<>();
            AbstractMessageChannel channel = new AbstractMessageChannel() {
                @Override
                protected boolean doSend(Message<?> intercepted, long timeout) {
                    result.set(intercepted);
                    return true;
                }
            };
            channel.setComponentName(name);
            beans.getBean(GlobalChannelInterceptorProcessor.class).addMatchingInterceptors(channel, name);
            if (!channel.send(message)) {
                throw new InvalidMessageException("a channel interceptor of " + name + " has dropped the message");
            }
            return Objects.requireNonNull(result.get());
        }

        private String partitionKey(Message<?> message) {
            String extractorName = settings.getPartitionKeyExtractorName();
            PartitionKeyExtractorStrategy extractor = StringUtils.hasText(extractorName) ? beans.getBean(extractorName, PartitionKeyExtractorStrategy.class)
                : beans.getBeanProvider(PartitionKeyExtractorStrategy.class).getIfAvailable();
            Object key = extractor == null ? null : extractor.extractKey(message);
            if (key == null && settings.getPartitionKeyExpression() != null) {
                key = settings.getPartitionKeyExpression().getValue(ExpressionUtils.createStandardEvaluationContext(beans), message);
            }
            if (key == null) {
                throw new InvalidMessageException("the binding " + name + " is partitioned, and the message has no partition key");
            }
            return key instanceof String ? (String) key : Integer.toString(key.hashCode()); // equal keys need not have equal texts
        }
    }
}
