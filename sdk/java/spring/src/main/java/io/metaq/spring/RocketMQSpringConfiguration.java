package io.metaq.spring;

import io.metaq.Sender;
import io.metaq.bodies.BodyStore;
import io.metaq.classic.Classic;
import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.annotation.Qualifier;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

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
    @ConditionalOnMissingBean
    @ConditionalOnBean(name = "defaultMQProducer")
    Sender metaqSender(@Qualifier(TEMPLATE) RocketMQTemplate template, ObjectProvider<BodyStore> stores, MetaQProperties properties) {
        return MetaQAutoConfiguration.withLargeBodies(Classic.sender(template.getProducer()), stores, properties);
    }
}
