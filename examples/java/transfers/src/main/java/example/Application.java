package example;

import com.atomikos.icatch.config.Configuration;
import com.atomikos.icatch.jta.UserTransactionManager;
import com.atomikos.jdbc.AtomikosDataSourceBean;
import io.metaq.xa.AtomikosResource;
import io.metaq.xa.MetaQXa;
import org.postgresql.xa.PGXADataSource;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.DependsOn;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.transaction.jta.JtaTransactionManager;

/** Joins PostgreSQL and MetaQ under Atomikos. */
@SpringBootApplication
@EnableScheduling
public class Application {
    // Not yet started: it must know both resources before it recovers.
    private final UserTransactionManager atomikos = new UserTransactionManager();

    public static void main(String[] arguments) {
        SpringApplication.run(Application.class, arguments);
    }

    @Bean
    MetaQXa metaq(@Value("${metaq.name-servers}") String nameServers) {
        MetaQXa metaq = MetaQXa.builder(nameServers, atomikos).producerGroup("bank").build();
        Configuration.addResource(new AtomikosResource("metaq", metaq));
        return metaq;
    }

    @Bean(initMethod = "init", destroyMethod = "close")
    AtomikosDataSourceBean dataSource(@Value("${database.url}") String url) {
        PGXADataSource postgres = new PGXADataSource();
        postgres.setUrl(url);
        AtomikosDataSourceBean pool = new AtomikosDataSourceBean();
        pool.setUniqueResourceName("accounts");
        pool.setXaDataSource(postgres);
        pool.setMaxPoolSize(4);
        pool.setLocalTransactionMode(true); // for schema.sql
        return pool;
    }

    @Bean(initMethod = "init", destroyMethod = "close")
    @DependsOn({"metaq", "dataSource"})
    UserTransactionManager atomikos() {
        return atomikos;
    }

    @Bean
    JtaTransactionManager transactionManager(UserTransactionManager manager) {
        return new JtaTransactionManager(manager, manager);
    }
}
