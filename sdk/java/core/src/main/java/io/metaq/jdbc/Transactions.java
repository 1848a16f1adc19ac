package io.metaq.jdbc;

import java.sql.Connection;
import java.sql.SQLException;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;

/** The application's transactions. The Spring Boot starter implements it with Spring's transaction manager. */
public interface Transactions {
    /** Runs work in the thread's transaction, or else in a new one, which an exception rolls back. */
    void run(Work work) throws SQLException;

    /** The connection of the thread's transaction, or null. */
    @Nullable Connection current();

    /** Runs an action after the commit of the thread's transaction, which must exist. */
    void afterCommit(Runnable action);

    /** Opens a connection that belongs to no transaction of the application. */
    default Connection connect(DataSource source) throws SQLException {
        return source.getConnection();
    }

    /**
     * Writes a row of the outbox so that it commits with the thread's work.
     *
     * @return false if the thread has no transaction
     */
    default boolean write(OutboxRow row) throws SQLException {
        Connection connection = current();
        if (connection == null) {
            return false;
        }
        row.insert(connection);
        afterCommit(row::wakeRelay);
        return true;
    }
}
