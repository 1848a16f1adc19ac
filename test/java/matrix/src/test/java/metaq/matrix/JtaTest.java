package metaq.matrix;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.atomikos.icatch.jta.UserTransactionManager;
import com.atomikos.jdbc.AtomikosDataSourceBean;
import io.metaq.OutgoingMessage;
import io.metaq.Retry;
import io.metaq.jdbc.Outbox;
import io.metaq.junit.MetaQExtension;
import io.metaq.spring.MetaQAutoConfiguration;
import io.metaq.spring.ProcessOnce;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.Statement;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.rocketmq.spring.annotation.ConsumeMode;
import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.autoconfigure.RocketMQAutoConfiguration;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.postgresql.xa.PGXADataSource;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.transaction.jta.JtaTransactionManager;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/** A JTA manager binds no connection, and Atomikos enlists one only at its first statement. */
@Timeout(300)
class JtaTest {
    private static final String URL = "jdbc:postgresql://" + System.getenv("METAQ_TEST_POSTGRES").replaceAll(".*@|/.*", "") + "/postgres?user=postgres";
    private static final String SCHEMA = "t" + UUID.randomUUID().toString().replace("-", "");
    private static final BlockingQueue<String> CALLS = new LinkedBlockingQueue<>();

    @RegisterExtension
    final MetaQExtension metaq = new MetaQExtension();

    @Test
    void rowsAndRecordsJoinTheGlobalTransaction(@TempDir Path folder) throws Exception {
        System.setProperty("com.atomikos.icatch.log_base_dir", folder.toString());
        System.setProperty("com.atomikos.icatch.registered", "true");
        System.setProperty("com.atomikos.icatch.default_jta_timeout", "120000");
        try (Connection connection = DriverManager.getConnection(URL); Statement statement = connection.createStatement()) {
            statement.execute("CREATE SCHEMA " + SCHEMA);
        }
        metaq.run("topic", "create", "orders", "--queues", "1");
        try (ConfigurableApplicationContext context = new SpringApplicationBuilder(Application.class, Billing.class)
            .properties("rocketmq.name-server=" + metaq.address(), "rocketmq.producer.group=shop", "spring.main.banner-mode=off").run()) {
            Outbox outbox = context.getBean(Outbox.class);
            TransactionTemplate transaction = new TransactionTemplate(context.getBean(JtaTransactionManager.class));
            for (String id : List.of("undone", "a", "a", "late")) {
                Runnable send = () -> outbox.send(OutgoingMessage.builder("orders", id).id(id).orderKey("k").build());
                transaction.executeWithoutResult(status -> {
                    if (id.equals("late")) {
                        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                            @Override
                            public void afterCommit() {
                                send.run();
                            }
                        });
                    } else {
                        send.run();
                    }
                    if (id.equals("undone")) {
                        status.setRollbackOnly();
                    }
                });
            }
            assertEquals(List.of("a", "a", "late"), List.of(CALLS.take(), CALLS.take(), CALLS.take()), "a failure, a success, and no duplicate");
        }
    }

    @ImportAutoConfiguration({MetaQAutoConfiguration.class, RocketMQAutoConfiguration.class})
    static class Application {
        @Bean(initMethod = "init")
        UserTransactionManager atomikos() {
            return new UserTransactionManager();
        }

        @Bean
        JtaTransactionManager transactionManager(UserTransactionManager atomikos) {
            return new JtaTransactionManager(atomikos, atomikos);
        }

        @Bean(initMethod = "init", destroyMethod = "close")
        AtomikosDataSourceBean dataSource() {
            PGXADataSource postgres = new PGXADataSource();
            postgres.setUrl(URL + "&currentSchema=" + SCHEMA);
            AtomikosDataSourceBean pool = new AtomikosDataSourceBean();
            pool.setUniqueResourceName("shop");
            pool.setXaDataSource(postgres);
            pool.setMaxPoolSize(6);
            pool.setLocalTransactionMode(true); // for the relay
            return pool;
        }
    }

    @ProcessOnce
    @RocketMQMessageListener(topic = "orders", consumerGroup = "billing", consumeMode = ConsumeMode.ORDERLY)
    static class Billing implements RocketMQListener<String> {
        private final AtomicBoolean failed = new AtomicBoolean();

        @Override
        public void onMessage(String body) {
            CALLS.add(body);
            if (!failed.getAndSet(true)) {
                throw Retry.after(Duration.ofMillis(10));
            }
        }
    }
}
