package io.metaq.jdbc;

import java.sql.Connection;
import java.sql.SQLException;

/** A message that {@link Outbox#send} has to store. {@link Transactions#write} chooses the connection. Applications do not need this interface. */
public interface OutboxRow {
    /** Whether the outbox table that the connection reaches is one of this outbox. If so, the other methods use that table. */
    boolean isRelayed(Connection connection) throws SQLException;

    /** Inserts the row in the connection's transaction. */
    void insert(Connection connection);

    /** Removes the row again, in the same transaction. */
    void delete(Connection connection);

    /** Inserts the row and commits it, on a connection whose transaction has ended. */
    void commitOn(Connection connection) throws SQLException;

    /** Inserts the row and commits it, on a connection of the outbox. */
    void commitSeparately();

    /** Tells the relay that the row is committed. */
    void wakeRelay();
}
