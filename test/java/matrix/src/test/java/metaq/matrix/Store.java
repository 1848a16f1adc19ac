package metaq.matrix;

import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import java.sql.Connection;
import java.util.Map;
import java.util.UUID;
import java.util.function.Consumer;
import javax.sql.DataSource;
import metaq.matrix.SetUp.Access;
import org.apache.ibatis.session.SqlSessionFactory;
import org.hibernate.engine.spi.SessionImplementor;
import org.mybatis.spring.SqlSessionFactoryBean;
import org.mybatis.spring.SqlSessionTemplate;
import org.springframework.beans.factory.config.BeanDefinitionCustomizer;
import org.springframework.beans.factory.config.RuntimeBeanReference;
import org.springframework.context.ApplicationContext;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;
import org.springframework.jdbc.datasource.TransactionAwareDataSourceProxy;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.orm.jpa.JpaTransactionManager;
import org.springframework.orm.jpa.LocalContainerEntityManagerFactoryBean;
import org.springframework.orm.jpa.SharedEntityManagerCreator;
import org.springframework.orm.jpa.persistenceunit.PersistenceManagedTypes;
import org.springframework.orm.jpa.vendor.HibernateJpaVendorAdapter;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** A data source with its transaction manager, written to by JDBC, JPA or MyBatis. */
final class Store {
    final PlatformTransactionManager manager;
    private final DataSource source;
    private final Consumer<Effect> insert;
    private final EntityManager entities;

    Store(SetUp setUp, String name, ApplicationContext beans) {
        source = beans.getBean(name, DataSource.class);
        manager = beans.getBean(name + "Manager", PlatformTransactionManager.class);
        entities = setUp.access() != Access.JPA ? null
            : SharedEntityManagerCreator.createSharedEntityManager(beans.getBean(name + "Entities", EntityManagerFactory.class));
        insert = switch (setUp.access()) {
            case JDBC -> row -> new JdbcTemplate(source).update("INSERT INTO effect VALUES (?, ?, ?)", row.id, row.trace, row.label);
            case JPA -> entities::persist;
            case MYBATIS -> {
                SqlSessionFactory sessions = beans.getBean(name + "Sessions", SqlSessionFactory.class);
                sessions.getConfiguration().addMapper(Effect.Mapper.class);
                yield new SqlSessionTemplate(sessions).getMapper(Effect.Mapper.class)::insert;
            }
        };
    }

    /** Registers the beans that the constructor looks up. */
    static void register(SetUp setUp, String name, DataSource target, GenericApplicationContext beans) {
        BeanDefinitionCustomizer primary = definition -> definition.setPrimary(name.equals("first"));
        beans.registerBean(name, DataSource.class, () -> switch (setUp.proxy()) {
            case DIRECT -> target;
            case AWARE -> new TransactionAwareDataSourceProxy(target);
            case LAZY -> new LazyConnectionDataSourceProxy(target);
        }, primary);
        beans.registerBean(name + "Manager", PlatformTransactionManager.class, () -> setUp.access() == Access.JPA
            ? new JpaTransactionManager(beans.getBean(name + "Entities", EntityManagerFactory.class))
            : new JdbcTransactionManager(beans.getBean(name, DataSource.class)), primary);
        BeanDefinitionCustomizer source = definition -> definition.getPropertyValues().add("dataSource", new RuntimeBeanReference(name));
        if (setUp.access() == Access.JPA) {
            beans.registerBean(name + "Entities", LocalContainerEntityManagerFactoryBean.class, primary, source, definition -> definition.getPropertyValues()
                .add("jpaVendorAdapter", new HibernateJpaVendorAdapter())
                .add("managedTypes", PersistenceManagedTypes.of(Effect.class.getName()))
                .add("jpaPropertyMap", Map.of("hibernate.connection.provider_disables_autocommit", !setUp.autoCommit())));
        } else if (setUp.access() == Access.MYBATIS) {
            beans.registerBean(name + "Sessions", SqlSessionFactoryBean.class, primary, source);
        }
    }

    void write(Trace trace, String label) {
        write(UUID.randomUUID().toString(), trace.id, label);
    }

    private void write(String id, int trace, String label) {
        Effect row = new Effect();
        row.id = id;
        row.trace = trace;
        row.label = label;
        insert.accept(row);
    }

    /** With JPA, the error comes with the next flush. */
    void violateKey() {
        write(Schema.TAKEN_ID, 0, "");
    }

    /** A lazy proxy, and Hibernate without auto-commit, choose the tenant at the first statement. */
    void connect() {
        new JdbcTemplate(source).execute("SELECT 1");
    }

    void flush() {
        if (entities != null) {
            entities.flush();
        }
    }

    /** The isolation, and whether Spring and Hibernate would give a statement a timeout. */
    String settings() {
        boolean timeout = TransactionSynchronizationManager.getResourceMap().values().stream()
            .anyMatch(resource -> resource instanceof ConnectionHolder holder && holder.hasTimeout());
        String settings = "isolation " + new JdbcTemplate(source).execute(Connection::getTransactionIsolation) + ", timeout " + timeout;
        if (entities != null && timeout) {
            settings += ", in Hibernate " + (entities.unwrap(SessionImplementor.class).getJdbcCoordinator().determineRemainingTransactionTimeOutPeriod() > 0);
        }
        return settings;
    }
}
