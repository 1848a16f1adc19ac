package metaq.test.jpa;

import io.metaq.spring.ProcessOnce;
import jakarta.persistence.Entity;
import jakarta.persistence.EntityManager;
import jakarta.persistence.GeneratedValue;
import jakarta.persistence.GenerationType;
import jakarta.persistence.Id;
import jakarta.persistence.PersistenceContext;
import jakarta.persistence.Table;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.apache.rocketmq.spring.core.RocketMQPushConsumerLifecycleListener;
import org.springframework.context.annotation.Profile;
import org.springframework.stereotype.Component;
import org.springframework.transaction.annotation.Transactional;

/** Writes one effect for each call. */
abstract class Books implements RocketMQListener<String>, RocketMQPushConsumerLifecycleListener {
    @PersistenceContext
    private EntityManager entities;
    private final String client;

    Books(String client) {
        this.client = client;
    }

    @Override
    public void prepareStart(DefaultMQPushConsumer consumer) {
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setPollNameServerInterval(1000);
        consumer.setMqClientApiTimeout(60_000); // start() throws if a route takes longer; the default is 3 s
    }

    @Override
    public void onMessage(String order) {
        Effect effect = new Effect();
        effect.client = client;
        effect.body = order;
        entities.persist(effect);
    }

    /** Knows a message by its ID, and has its own transaction. */
    @Component
    @Profile("jpa")
    @ProcessOnce
    @RocketMQMessageListener(topic = "orders", consumerGroup = "jpa", maxReconsumeTimes = 1000)
    static class ById extends Books {
        ById() {
            super("jpa");
        }

        @Override
        @Transactional
        public void onMessage(String order) {
            super.onMessage(order);
        }
    }

    /** Knows a message by its key, and runs in the transaction of the library. */
    @Component
    @Profile("jpa-keys")
    @ProcessOnce(key = "KEYS")
    @RocketMQMessageListener(topic = "orders", consumerGroup = "jpa-keys", maxReconsumeTimes = 1000)
    static class ByKey extends Books {
        ByKey() {
            super("jpa-keys");
        }
    }

    /** The ID is random, so that a repeated call shows as a second row. */
    @Entity
    @Table(name = "effects")
    static class Effect {
        @Id
        @GeneratedValue(strategy = GenerationType.UUID)
        String id;
        String client;
        String body;
    }
}
