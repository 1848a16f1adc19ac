package io.metaq.spring;

import com.alibaba.cloud.stream.binder.rocketmq.integration.outbound.RocketMQProduceFactory;
import com.alibaba.cloud.stream.binder.rocketmq.properties.RocketMQProducerProperties;
import io.metaq.OutgoingMessage;
import io.metaq.Sender;
import io.metaq.classic.Classic;
import java.beans.PropertyDescriptor;
import java.time.Instant;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.BeanWrapper;
import org.springframework.beans.BeanWrapperImpl;

/** Sends each message with the server, the namespace and the key of its binding. */
final class StreamTransport implements Transport {
    /** The property that names the binding while a message is in the outbox. Two bindings may have the same topic on different servers. */
    static final String BINDING = "METAQ_BINDING";

    private final StreamBindings bindings;
    private final Producers producers;
    private final Map<String, Sender> byBinding = new ConcurrentHashMap<>();

    StreamTransport(StreamBindings bindings, Producers producers) {
        this.bindings = bindings;
        this.producers = producers;
    }

    @Override
    public boolean claims(OutgoingMessage message) {
        return message.properties().containsKey(BINDING);
    }

    @Override
    public Sender sender() {
        return new Sender() {
            @Override
            public CompletableFuture<Void> send(OutgoingMessage message) {
                return call(message.properties().getOrDefault(BINDING, message.topic()), sender -> sender.send(withoutBinding(message)));
            }

            @Override
            public CompletableFuture<Void> report(String retryTopic, @Nullable String shard, Map<String, String> properties) {
                return call("metaq-reports", sender -> sender.report(retryTopic, shard, properties));
            }
        };
    }

    private CompletableFuture<Void> call(String binding, Function<Sender, CompletableFuture<Void>> action) {
        try {
            return action.apply(byBinding.computeIfAbsent(binding, name -> senderFor(bindings.producer(name))));
        } catch (RuntimeException e) {
            CompletableFuture<Void> failed = new CompletableFuture<>();
            failed.completeExceptionally(e);
            return failed;
        }
    }

    private Sender senderFor(RocketMQProducerProperties settings) {
        BeanWrapper wrapper = new BeanWrapperImpl(settings); // the class has no equals
        Object values = Arrays.stream(wrapper.getPropertyDescriptors()).map(PropertyDescriptor::getName).filter(wrapper::isReadableProperty)
            .map(wrapper::getPropertyValue).collect(Collectors.toList());
        return producers.sender(values, closeLater -> {
            DefaultMQProducer producer = RocketMQProduceFactory.initRocketMQProducer("metaq", settings);
            Sender sender = Classic.sender(producer);
            producer.start();
            closeLater.accept(producer::shutdown);
            return sender;
        });
    }

    private static OutgoingMessage withoutBinding(OutgoingMessage message) {
        OutgoingMessage.Builder copy = OutgoingMessage.builder(message.topic(), message.body()).id(message.id()).tag(message.tag())
            .orderKey(message.orderKey()).flag(message.flag()).delayLevel(message.delayLevel()).deliverAt(Instant.ofEpochMilli(message.deliverAt()));
        message.keys().forEach(copy::key);
        message.properties().forEach((name, value) -> {
            if (!BINDING.equals(name)) {
                copy.property(name, value);
            }
        });
        return copy.build();
    }
}
