package io.metaq.spring;

import org.springframework.beans.factory.BeanFactory;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.annotation.Order;

/** The beans for Spring Cloud Stream's RocketMQ binder. Beside another starter, the outbox uses the binder only for the names of bindings. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnClass(name = "com.alibaba.cloud.stream.binder.rocketmq.RocketMQMessageChannelBinder")
@ConditionalOnBean(type = "org.springframework.cloud.stream.binder.BinderFactory")
class StreamBinderConfiguration {
    @Bean
    static StreamBinderHook metaqStreamBinderHook(BeanFactory beans) {
        return new StreamBinderHook(beans);
    }

    @Bean
    StreamBindings metaqStreamBindings(BeanFactory beans) {
        return new StreamBindings(beans);
    }

    @Bean
    @Order(3)
    StreamTransport metaqStreamTransport(StreamBindings bindings, Producers producers) {
        return new StreamTransport(bindings, producers);
    }

    @Bean
    @Order(3)
    StreamConversion metaqStreamConversion(BeanFactory beans, StreamBindings bindings) {
        return new StreamConversion(beans, bindings);
    }

    @Bean
    StreamResults metaqStreamResults(BeanFactory beans, StreamConversion conversion) {
        return new StreamResults(beans, conversion);
    }

    @Bean
    StreamListeners metaqStreamListeners(ApplicationContext beans, StreamBindings bindings, StreamResults results) {
        return new StreamListeners(beans, bindings, results);
    }
}
