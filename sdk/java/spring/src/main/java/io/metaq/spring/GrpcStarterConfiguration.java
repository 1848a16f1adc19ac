package io.metaq.spring;

import io.metaq.Sender;
import io.metaq.grpc.Grpc;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.apis.producer.ProducerBuilder;
import org.apache.rocketmq.client.core.RocketMQClientTemplate;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.annotation.Qualifier;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.annotation.Order;

/** The beans for rocketmq-v5-client-spring-boot-starter. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnClass(RocketMQClientTemplate.class)
class GrpcStarterConfiguration {
    private static final String TEMPLATE = "rocketMQClientTemplate";
    private static final String PRODUCER = "producerBuilder";

    @Bean
    static GrpcStarterListeners metaqGrpcStarterListeners(ListableBeanFactory beans) {
        return new GrpcStarterListeners(beans);
    }

    /** The builder exists if rocketmq.producer.endpoints is set. The template's own producer may not start while the server is down. */
    @Bean
    @Order(2)
    @ConditionalOnBean(name = PRODUCER)
    Transport metaqGrpcStarterTransport(@Qualifier(PRODUCER) ProducerBuilder builder, Producers producers) {
        Sender sender = senderLike(builder, producers);
        return () -> sender;
    }

    @Bean
    @Order(2)
    @ConditionalOnBean(name = TEMPLATE)
    Conversion metaqGrpcStarterConversion(@Qualifier(TEMPLATE) RocketMQClientTemplate template) {
        return new GrpcStarterConversion(template);
    }

    /** A producer with the endpoints, the key and the namespace of the builder of a producer or a consumer. */
    static Sender senderLike(Object builder, Producers producers) {
        ClientConfiguration settings = new PrivateField<ClientConfiguration>(builder.getClass(), "clientConfiguration", ClientConfiguration.class).get(builder);
        return producers.sender(settings, closeLater -> {
            Producer producer = ClientServiceProvider.loadService().newProducerBuilder().setClientConfiguration(settings).build();
            closeLater.accept(producer);
            return Grpc.sender(producer);
        });
    }
}
