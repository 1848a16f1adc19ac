package io.metaq.jdbc;

import io.metaq.MetaQException;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;

/** Runs statements on a table of ours, which they name {t}. */
final class Table {
    private static final int CONFLICT_TRIES = 20;
    private static final Object H2_SCHEMA_LOCK = new Object();

    private final Database database;
    private final String name;

    Table(Database database, String name) {
        this.database = Objects.requireNonNull(database, "database");
        this.name = Dialect.checkTable(name);
    }

    String name() {
        return name;
    }

    Dialect dialect(Connection connection) throws SQLException {
        return database.dialect(connection);
    }

    int update(Connection connection, String sql, Object... arguments) throws SQLException {
        try (PreparedStatement statement = connection.prepareStatement(expand(connection, sql))) {
            return bind(statement, arguments).executeUpdate();
        }
    }

    <T> List<T> query(Connection connection, Reader<T, ResultSet> row, String sql, Object... arguments) throws SQLException {
        try (PreparedStatement statement = connection.prepareStatement(expand(connection, sql)); ResultSet rows = bind(statement, arguments).executeQuery()) {
            List<T> list = new ArrayList<>();
            while (rows.next()) {
                list.add(row.read(rows));
            }
            return list;
        }
    }

    private String expand(Connection connection, String sql) throws SQLException {
        return dialect(connection).sql(sql.replace("{t}", name));
    }

    private static PreparedStatement bind(PreparedStatement statement, Object... arguments) throws SQLException {
        for (int i = 0; i < arguments.length; i++) {
            statement.setObject(i + 1, arguments[i]);
        }
        return statement;
    }

    /** Runs statements that commit one by one and see only what is committed, on a connection of their own. A conflict repeats them all. */
    <T> T separately(Reader<T, Connection> work) {
        for (int tries = 1; ; tries++) {
            try (Connection connection = database.connect()) {
                return autoCommitted(connection, work);
            } catch (SQLException e) {
                if (!SqlErrors.CONFLICT.is(e) || tries == CONFLICT_TRIES) {
                    throw explain(e);
                }
                LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(ThreadLocalRandom.current().nextInt(5 * tries)));
            }
        }
    }

    private <T> T autoCommitted(Connection connection, Reader<T, Connection> work) throws SQLException {
        boolean autoCommit = connection.getAutoCommit();
        boolean dirtyReads = dialect(connection) == Dialect.MYSQL && connection.getTransactionIsolation() == Connection.TRANSACTION_READ_UNCOMMITTED;
        connection.setAutoCommit(true);
        if (dirtyReads) {
            connection.setTransactionIsolation(Connection.TRANSACTION_READ_COMMITTED);
        }
        try {
            return work.read(connection);
        } finally {
            if (!connection.isClosed()) {
                if (dirtyReads) {
                    connection.setTransactionIsolation(Connection.TRANSACTION_READ_UNCOMMITTED);
                }
                connection.setAutoCommit(autoCommit);
            }
        }
    }

    MetaQException explain(SQLException e) {
        return SqlErrors.explain(e, name);
    }

    static void requireTransaction(Connection connection) throws SQLException {
        if (connection.getAutoCommit()) {
            throw new IllegalStateException("the connection commits each statement by itself: begin a transaction on this data source first");
        }
    }

    /**
     * Runs the statements of a schema, unless a probe finds a row. Others may do the same meanwhile, and the Go client adopts the result.
     * It refuses a storage engine of MySQL that would ignore rollbacks.
     */
    void create(Function<Dialect, List<String>> schema, String probe) {
        separately(connection -> {
            if (dialect(connection) == Dialect.H2) {
                // H2's statements for schemas are not atomic: a second session can use a table that has no primary key yet.
                synchronized (H2_SCHEMA_LOCK) {
                    createIfMissing(connection, schema, probe);
                }
            } else {
                createIfMissing(connection, schema, probe);
            }
            if (dialect(connection) == Dialect.MYSQL) {
                checkEngine(connection);
            }
            return true;
        });
    }

    /** Whether the table exists whose name is this one with a suffix. */
    boolean exists(String suffix) {
        return separately(connection -> finds(connection, "SELECT COUNT(*) FROM {t}" + suffix + " WHERE 0 = 1"));
    }

    /** Whether a query has a row. A missing table has none. */
    boolean finds(Connection connection, String probe) throws SQLException {
        try {
            return !query(connection, row -> true, probe).isEmpty();
        } catch (SQLException e) {
            if (SqlErrors.MISSING_TABLE.is(e)) {
                return false;
            }
            throw e;
        }
    }

    private void createIfMissing(Connection connection, Function<Dialect, List<String>> schema, String probe) throws SQLException {
        if (!finds(connection, probe)) {
            for (String statement : schema.apply(dialect(connection))) {
                createPart(connection, statement);
            }
        }
    }

    private void createPart(Connection connection, String statement) throws SQLException {
        try {
            update(connection, statement);
        } catch (SQLException e) {
            if (!SqlErrors.EXISTS.is(e) && !SqlErrors.DUPLICATE_KEY.is(e)) {
                throw e;
            }
        }
    }

    private void checkEngine(Connection connection) throws SQLException {
        int dot = name.lastIndexOf('.');
        List<String> engines = query(connection, row -> row.getString(1), "SELECT e.engine FROM information_schema.tables t JOIN information_schema.engines e"
            + " ON e.engine = t.engine WHERE e.transactions <> 'YES' AND t.table_schema = COALESCE(NULLIF(?, ''), DATABASE()) AND t.table_name = ?",
            name.substring(0, Math.max(dot, 0)), name.substring(dot + 1));
        if (!engines.isEmpty()) {
            throw new MetaQException("storage engine " + engines.get(0) + " has no transactions: run ALTER TABLE " + name + " ENGINE=InnoDB");
        }
    }

    interface Reader<T, S> {
        T read(S source) throws SQLException;
    }
}
