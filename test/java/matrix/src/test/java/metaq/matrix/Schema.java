package metaq.matrix;

import com.zaxxer.hikari.HikariDataSource;
import java.util.Objects;
import java.util.UUID;
import metaq.matrix.SetUp.Engine;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;

/** An empty database with the application's table and pool. The test reads on a connection that Spring's transactions do not know. */
final class Schema implements AutoCloseable {
    static final String TAKEN_ID = "taken";

    final HikariDataSource pool = new HikariDataSource();
    final JdbcTemplate observer;
    private final SingleConnectionDataSource connection;
    private final String drop;

    Schema(SetUp setUp) {
        String name = "matrix_" + UUID.randomUUID().toString().replace("-", "");
        String server = switch (setUp.engine()) {
            case POSTGRES -> address("METAQ_TEST_POSTGRES").replaceAll(".*//(.*)@([^?]*).*", "jdbc:postgresql://$2?user=$1&currentSchema=" + name);
            case MARIADB -> address("METAQ_TEST_MYSQL")
                .replaceAll("(.*)@tcp\\((.*)\\).*", "jdbc:mariadb://$2/" + name + "?user=$1&createDatabaseIfNotExist=true");
            case H2 -> "jdbc:h2:mem:" + name;
        };
        drop = "DROP SCHEMA " + name + (setUp.engine() == Engine.MARIADB ? "" : " CASCADE");
        connection = new SingleConnectionDataSource(server, true);
        observer = new JdbcTemplate(connection);
        observer.execute("CREATE SCHEMA IF NOT EXISTS " + name);
        observer.execute("CREATE TABLE effect (id VARCHAR(40) PRIMARY KEY, trace INT, label VARCHAR(40))");
        observer.update("INSERT INTO effect (id) VALUES (?)", TAKEN_ID);
        pool.setJdbcUrl(server);
        pool.setAutoCommit(setUp.autoCommit());
        pool.setMinimumIdle(0);
    }

    private static String address(String variable) {
        return Objects.requireNonNull(System.getenv(variable), variable + " is not set: use test/java/run matrix");
    }

    @Override
    public void close() {
        pool.close();
        observer.execute(drop);
        connection.destroy();
    }
}
