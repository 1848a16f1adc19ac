package io.metaq.spring;

import io.metaq.Once;
import io.metaq.Sender;
import io.metaq.bodies.BodyStore;
import io.metaq.bodies.FolderStore;
import io.metaq.bodies.LargeBodies;
import io.metaq.bodies.S3Store;
import io.metaq.jdbc.Database;
import io.metaq.jdbc.JdbcOnce;
import io.metaq.jdbc.Outbox;
import io.metaq.redis.RedisOnce;
import io.micrometer.core.instrument.binder.MeterBinder;
import java.nio.file.Paths;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import javax.sql.DataSource;
import org.springframework.aop.Advisor;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.annotation.Qualifier;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.AnyNestedCondition;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.autoconfigure.condition.ConditionalOnSingleCandidate;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.sql.init.dependency.DependsOnDatabaseInitialization;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Conditional;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.context.annotation.Lazy;
import org.springframework.context.annotation.Role;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.data.redis.core.script.RedisScript;
import org.springframework.transaction.interceptor.TransactionAttributeSource;
import software.amazon.awssdk.services.s3.S3Client;

/** Configures the libraries beside RocketMQ's own starter. A bean of the application replaces the one of its type. */
@AutoConfiguration(afterName = {"org.apache.rocketmq.spring.autoconfigure.RocketMQAutoConfiguration",
    "org.apache.rocketmq.client.autoconfigure.RocketMQAutoConfiguration", "org.springframework.cloud.stream.config.BindingServiceConfiguration",
    "org.springframework.boot.autoconfigure.jdbc.DataSourceAutoConfiguration", "org.springframework.boot.jdbc.autoconfigure.DataSourceAutoConfiguration"})
@EnableConfigurationProperties(MetaQProperties.class)
@Import({RocketMQSpringConfiguration.class, GrpcStarterConfiguration.class, StreamBinderConfiguration.class})
public class MetaQAutoConfiguration {
    @Bean
    @Lazy(false)
    static Listeners metaqListeners(ConfigurableListableBeanFactory beans) {
        return new Listeners(beans);
    }

    @Bean
    @ConditionalOnMissingBean
    @ConditionalOnProperty("metaq.bodies.folder")
    BodyStore metaqFolderStore(MetaQProperties properties) {
        return new FolderStore(Paths.get(Objects.requireNonNull(properties.getBodies().getFolder())));
    }

    @Bean
    Producers metaqProducers() {
        return new Producers();
    }

    @Bean
    @ConditionalOnMissingBean
    @ConditionalOnBean(Transport.class)
    Sender metaqSender(List<Transport> transports, ObjectProvider<BodyStore> stores, MetaQProperties properties) {
        Sender sender = Transport.combine(transports);
        BodyStore store = stores.getIfAvailable();
        MetaQProperties.BodySettings bodies = properties.getBodies();
        if (bodies.getBucket() != null && (store == null || bodies.getFolder() != null)) {
            throw new IllegalStateException("metaq.bodies.bucket needs software.amazon.awssdk:s3, and excludes metaq.bodies.folder");
        }
        return store == null ? sender : new LargeBodies(sender, store, bodies.getThreshold().toBytes());
    }

    @Bean
    @Lazy(false)
    @ConditionalOnMissingBean
    @ConditionalOnBean(Sender.class)
    @ConditionalOnProperty(name = "metaq.outbox.enabled", matchIfMissing = true)
    @Conditional(HasOutboxStore.class)
    Outbox metaqOutbox(ObjectProvider<Database> main, ObjectProvider<Databases> others, Sender sender, MetaQProperties properties) {
        MetaQProperties.OutboxSettings settings = properties.getOutbox();
        List<Database> databases = settings.getFile() != null ? Collections.singletonList(Database.file(Paths.get(settings.getFile())))
            : all(main.getObject(), others);
        Outbox outbox = Outbox.builder(databases.get(0), sender).table(settings.getTable()).threads(settings.getThreads()).lease(settings.getLease())
            .pollInterval(settings.getPollInterval()).build();
        databases.stream().skip(1).forEach(outbox::addDatabase);
        if (properties.isCreateTables() || settings.getFile() != null) {
            outbox.createTables();
        }
        return outbox;
    }

    private static List<Database> all(Database main, ObjectProvider<Databases> others) {
        Databases databases = others.getIfAvailable();
        return databases == null ? Collections.singletonList(main) : databases.all(main);
    }

    /** An application that defines its own outbox also decides whether the relay runs. */
    @Bean
    @ConditionalOnBean(name = "metaqOutbox")
    RelayLifecycle metaqRelay(@Qualifier("metaqOutbox") Outbox outbox) {
        return new RelayLifecycle(outbox);
    }

    @Bean
    @ConditionalOnMissingBean(OutboxOperations.class)
    @ConditionalOnBean({Outbox.class, Conversion.class})
    OutboxTemplate metaqOutboxTemplate(Outbox outbox, List<Conversion> conversions) {
        return new OutboxTemplate(conversions, outbox);
    }

    /** It is lazy, so that only an application with {@link ProcessOnce} gets the table. */
    @Bean
    @Lazy
    @ConditionalOnMissingBean
    @ConditionalOnBean(Database.class)
    @ConditionalOnProperty(name = "metaq.once.store", havingValue = "jdbc", matchIfMissing = true)
    Once metaqJdbcOnce(Database database, ObjectProvider<Databases> others, MetaQProperties properties) {
        JdbcOnce once = new JdbcOnce(database, properties.getOnce().getTable(), properties.getOnce().getKeep());
        if (properties.isCreateTables()) {
            all(database, others).forEach(each -> once.withDatabase(each).createTables());
        }
        return once;
    }

    private static Supplier<OutboxHealth> health(ObjectProvider<Outbox> outboxes, MetaQProperties properties) {
        return () -> new OutboxHealth(outboxes.getIfUnique(), properties.getOutbox().getMaxAge());
    }

    static class HasOutboxStore extends AnyNestedCondition {
        HasOutboxStore() {
            super(ConfigurationPhase.REGISTER_BEAN);
        }

        @ConditionalOnBean(Database.class)
        static class InDatabase {
        }

        @ConditionalOnProperty("metaq.outbox.file")
        static class InFile {
        }
    }

    static class HasMainDataSource extends AnyNestedCondition {
        HasMainDataSource() {
            super(ConfigurationPhase.REGISTER_BEAN);
        }

        @ConditionalOnSingleCandidate(DataSource.class)
        static class Primary {
        }

        @ConditionalOnProperty("metaq.data-sources")
        static class Named {
        }

        @ConditionalOnProperty("metaq.data-sources[0]")
        static class Listed {
        }
    }

    // The beans of nested and imported classes are registered first, so the conditions above see them.

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.jdbc.datasource.DataSourceUtils")
    static class Jdbc {
        @Bean
        Databases metaqDatabases(ListableBeanFactory beans, MetaQProperties properties) {
            return new Databases(beans, properties);
        }

        @Bean
        @ConditionalOnMissingBean
        @Conditional(HasMainDataSource.class)
        @DependsOnDatabaseInitialization
        Database metaqDatabase(Databases databases) {
            return databases.main();
        }

        @Bean
        JdbcRecorders metaqRecorders(BeanFactory beans, Databases databases, MetaQProperties properties) {
            return new JdbcRecorders(beans, databases, properties);
        }

        @Bean
        @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
        static Advisor metaqJoinAdvisor(BeanFactory beans) {
            String name = "transactionAttributeSource"; // of @EnableTransactionManagement
            return new ListenerTransactions.JoinAdvisor(beans.containsBean(name) ? beans.getBean(name, TransactionAttributeSource.class) : null);
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(StringRedisTemplate.class)
    @ConditionalOnProperty(name = "metaq.once.store", havingValue = "redis")
    static class Redis {
        @Bean
        RedisReplies metaqRedisReplies(StringRedisTemplate redis, MetaQProperties properties) {
            return new RedisReplies(redis, properties.getOnce());
        }

        @Bean
        @ConditionalOnMissingBean
        Once metaqRedisOnce(StringRedisTemplate redis, MetaQProperties properties) {
            Map<String, RedisScript<Long>> scripts = new ConcurrentHashMap<>();
            MetaQProperties.OnceSettings settings = properties.getOnce();
            return new RedisOnce((script, key, arguments) -> redis.execute(scripts.computeIfAbsent(script, text -> RedisScript.of(text, Long.class)),
                Collections.singletonList(key), (Object[]) arguments), settings.getPrefix(), settings.getKeep(), settings.getLease());
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(S3Client.class)
    @ConditionalOnProperty("metaq.bodies.bucket")
    static class Bucket {
        @Bean
        @ConditionalOnMissingBean
        BodyStore metaqS3Store(S3Client client, MetaQProperties properties) {
            return new S3Store(client, Objects.requireNonNull(properties.getBodies().getBucket()));
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(MeterBinder.class)
    static class Meters {
        @Bean
        Metrics metaqMetrics(ObjectProvider<Outbox> outboxes, Listeners listeners) {
            return new Metrics(outboxes::getIfUnique, listeners);
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.boot.actuate.health.HealthIndicator")
    @ConditionalOnProperty(name = "management.health.metaq.enabled", matchIfMissing = true)
    static class Health3 {
        @Bean
        Boot3Health metaqHealthIndicator(ObjectProvider<Outbox> outboxes, MetaQProperties properties) {
            return new Boot3Health(health(outboxes, properties));
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.boot.health.contributor.HealthIndicator")
    @ConditionalOnProperty(name = "management.health.metaq.enabled", matchIfMissing = true)
    static class Health4 {
        @Bean
        Boot4Health metaqHealthIndicator(ObjectProvider<Outbox> outboxes, MetaQProperties properties) {
            return new Boot4Health(health(outboxes, properties));
        }
    }
}
