package io.metaq.jdbc;

import io.metaq.OnceKey;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Keeps the replies of listeners as long as their records, so that a repeated request gets the same reply. {@link JdbcOnce#replies} has one. */
public final class JdbcReplies {
    private final Table table;
    private final ExpiringTable expiry;
    private final long keepMillis;

    JdbcReplies(Table table, long keepMillis) {
        this.table = table;
        this.expiry = new ExpiringTable(table, "_reply");
        this.keepMillis = keepMillis;
    }

    /**
     * The statements of {@link #createTables}, for Flyway or Liquibase.
     *
     * @param table the name of the table of records, to which _reply is appended
     */
    public static List<String> schema(Dialect dialect, String table) {
        return Arrays.asList(
            dialect.sql("CREATE TABLE " + table + "_reply (work VARCHAR(255) {exact} NOT NULL PRIMARY KEY, until BIGINT NOT NULL, data {bytes} NOT NULL)"),
            dialect.createIndex(table + "_reply", "until", "until"));
    }

    /** Creates the table if it is missing. */
    public JdbcReplies createTables() {
        table.create(dialect -> schema(dialect, table.name()), "SELECT COUNT(work) FROM {t}_reply WHERE 0 = 1");
        return this;
    }

    /** Asks the database whether the table exists. */
    public boolean hasTables() {
        return table.exists("_reply");
    }

    /** Stores a reply in the transaction that records its request. Without the table, as in the database of a tenant, it does nothing. */
    public void save(Connection connection, OnceKey key, byte[] reply) {
        try {
            if (!reachesTable(connection)) {
                return;
            }
            Dialect dialect = table.dialect(connection);
            String row = " INTO {t}_reply (work, until, data) VALUES (?, {now} + ?, ?)";
            String upsert = dialect == Dialect.H2 ? "MERGE" + row : "INSERT" + row + (dialect == Dialect.MYSQL
                ? " ON DUPLICATE KEY UPDATE until = VALUES(until), data = VALUES(data)"
                : " ON CONFLICT (work) DO UPDATE SET until = excluded.until, data = excluded.data");
            table.update(connection, upsert, JdbcOnce.rowKey(dialect, key.own().toString()), keepMillis, reply);
        } catch (SQLException e) {
            throw table.explain(e);
        }
    }

    /** The stored reply to a request, or null. */
    public byte @Nullable [] load(Connection connection, OnceKey key) {
        try {
            if (!reachesTable(connection)) {
                return null;
            }
            List<byte[]> found = table.query(connection, row -> row.getBytes(1), "SELECT data FROM {t}_reply WHERE work = ?",
                JdbcOnce.rowKey(table.dialect(connection), key.own().toString()));
            return found.isEmpty() ? null : found.get(0);
        } catch (SQLException e) {
            throw table.explain(e);
        }
    }

    /** A statement on a missing table would end a transaction of PostgreSQL. */
    private boolean reachesTable(Connection connection) throws SQLException {
        return table.finds(connection, table.dialect(connection) == Dialect.POSTGRES ? "SELECT 1 WHERE to_regclass('{t}_reply') IS NOT NULL"
            : "SELECT COUNT(*) FROM {t}_reply WHERE 0 = 1");
    }

    /** Does for replies what {@link JdbcOnce#deleteExpired} does for records. */
    public boolean deleteExpired() {
        return expiry.deleteIfDue();
    }
}
