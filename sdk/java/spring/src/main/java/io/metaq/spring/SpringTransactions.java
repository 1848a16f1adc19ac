package io.metaq.spring;

import io.metaq.MetaQException;
import io.metaq.jdbc.OutboxRow;
import io.metaq.jdbc.Transactions;
import io.metaq.jdbc.Work;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLTransientConnectionException;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.transaction.CannotCreateTransactionException;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.jta.JtaTransactionManager;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/** The transactions of Spring's manager, which JdbcTemplate, JPA and MyBatis share. */
public final class SpringTransactions implements Transactions {
    private final DataSource source;
    private final PlatformTransactionManager manager;
    private final TransactionTemplate template;
    private final OutboxWriter writer = new OutboxWriter(this::jtaConnection);

    /** With a data source, and the manager of its transactions. */
    public SpringTransactions(DataSource source, PlatformTransactionManager manager) {
        this.source = source;
        this.manager = manager;
        this.template = new TransactionTemplate(manager);
    }

    @Override
    public void run(Work work) throws SQLException {
        AtomicBoolean begun = new AtomicBoolean();
        try {
            template.executeWithoutResult(status -> {
                begun.set(true);
                try {
                    work.run(require());
                } catch (SQLException e) {
                    throw new Checked(e);
                }
            });
        } catch (Checked e) {
            throw e.cause;
        } catch (CannotCreateTransactionException e) {
            if (begun.get()) { // the exception is that of a transaction within the work
                throw e;
            }
            throw new SQLTransientConnectionException(e.getMostSpecificCause().getMessage(), e);
        }
    }

    @Override
    public @Nullable Connection current() {
        if (!TransactionSynchronizationManager.isActualTransactionActive()) {
            return null;
        }
        for (Map.Entry<Object, ConnectionHolder> bound : BoundConnections.ofTransactions().entrySet()) {
            if (DataSources.same(bound.getKey(), source)) {
                return bound.getValue().getConnection();
            }
        }
        return jtaConnection();
    }

    @Override
    public Connection connect(DataSource from) throws SQLException {
        return DataSources.connect(from);
    }

    @Override
    public boolean write(OutboxRow row) throws SQLException {
        return writer.write(row);
    }

    DataSource source() {
        return source;
    }

    PlatformTransactionManager manager() {
        return manager;
    }

    /** Whether the transactions of a manager are those of this data source. */
    boolean covers(@Nullable TransactionManager other) {
        return other == manager || other != null && DataSources.same(DataSources.of(other), source);
    }

    Connection require() {
        Connection connection = current();
        if (connection == null) {
            throw new IllegalStateException(manager.getClass().getName() + " does not manage the data source of MetaQ's tables: define a manager that does,"
                + " or a bean of the type Database");
        }
        return connection;
    }

    static boolean isJta(TransactionManager manager) {
        return Reflection.target(manager) instanceof JtaTransactionManager;
    }

    /** A JTA manager binds no connection: the data source enlists each one. */
    private @Nullable Connection jtaConnection() {
        if (!isJta(manager)) {
            return null;
        }
        Connection connection = DataSourceUtils.getConnection(source);
        try {
            connection.createStatement().close(); // Atomikos enlists a connection at its first statement
        } catch (SQLException e) {
            throw new MetaQException("the connection has not joined the JTA transaction: " + e.getMessage(), e);
        } finally {
            DataSourceUtils.releaseConnection(connection, source); // the transaction keeps it open
        }
        return connection;
    }

    @Override
    public void afterCommit(Runnable action) {
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void afterCommit() {
                action.run();
            }
        });
    }

    private static final class Checked extends RuntimeException {
        private static final long serialVersionUID = 1;

        private final SQLException cause;

        Checked(SQLException cause) {
            super(cause);
            this.cause = cause;
        }
    }
}
