package io.metaq.spring;

import io.metaq.classic.Classic;
import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.annotation.Qualifier;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.annotation.Order;

/** The beans for rocketmq-spring-boot-starter. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnClass(RocketMQTemplate.class)
class RocketMQSpringConfiguration {
    private static final String TEMPLATE = "rocketMQTemplate";

    @Bean
    static RocketMQSpringListeners metaqRocketMQSpringListeners(ListableBeanFactory beans) {
        return new RocketMQSpringListeners(beans);
    }

    /** The template starts its producer, which exists if rocketmq.producer.group is set. */
    @Bean
    @Order(1)
    @ConditionalOnBean(name = "defaultMQProducer")
    Transport metaqRocketMQSpringTransport(@Qualifier(TEMPLATE) RocketMQTemplate template) {
        return () -> Classic.sender(template.getProducer());
    }

    @Bean
    @Order(1)
    @ConditionalOnBean(name = TEMPLATE)
    Conversion metaqRocketMQSpringConversion(@Qualifier(TEMPLATE) RocketMQTemplate template) {
        return new RocketMQSpringConversion(template);
    }
}
