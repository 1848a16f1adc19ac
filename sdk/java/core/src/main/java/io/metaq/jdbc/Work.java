package io.metaq.jdbc;

import java.sql.Connection;
import java.sql.SQLException;

/** Statements in a transaction. */
public interface Work {
    /**
     * Runs the statements. An exception rolls the transaction back.
     *
     * @param connection belongs to the transaction; do not commit, roll back or close it
     * @throws SQLException if a statement fails
     */
    void run(Connection connection) throws SQLException;
}
