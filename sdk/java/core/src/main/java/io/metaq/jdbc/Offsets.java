package io.metaq.jdbc;

import io.metaq.Hashes;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Collections;
import java.util.List;
import java.util.Objects;

/** Keeps the progress of a consumer group in the application's database. The table is that of the Go package txoffset. */
public final class Offsets {
    private static final int MAX_NAME = 127;
    private static final String WHERE = " WHERE consumers = ? AND topic = ? AND broker = ? AND queue = ?";

    private final Database database;
    private final Table table;
    private final String group;

    /** Keeps the offsets of a consumer group in the table metaq_offsets. */
    public Offsets(Database database, String group) {
        this(database, group, "metaq_offsets");
    }

    /**
     * Keeps the offsets of a consumer group in a table of your choice.
     *
     * @param table NAME or SCHEMA.NAME, of letters, digits and _, with at most 51 characters in NAME
     * @throws IllegalArgumentException if the table's name has another form
     */
    public Offsets(Database database, String group, String table) {
        this.database = database;
        this.table = new Table(database, table);
        this.group = Objects.requireNonNull(group, "group");
    }

    /** The statements of {@link #createTables}, for Flyway or Liquibase. */
    public static List<String> schema(Dialect dialect, String table) {
        String name = " VARCHAR(127) {exact} NOT NULL, ";
        return Collections.singletonList(dialect.sql("CREATE TABLE " + table + " (consumers" + name + "topic" + name + "broker" + name
            + "queue INTEGER NOT NULL, following BIGINT NOT NULL, PRIMARY KEY (consumers, topic, broker, queue))"));
    }

    /** Creates the table if it is missing. */
    public Offsets createTables() {
        table.create(dialect -> schema(dialect, table.name()), "SELECT COUNT(following) FROM {t} WHERE 0 = 1");
        return this;
    }

    /** The database that holds the offsets. */
    public Database database() {
        return database;
    }

    /** The offset at which a queue goes on, or -1 if none of its messages was processed. */
    public long next(String topic, String broker, int queue) {
        List<Long> found = table.separately(c -> table.query(c, row -> row.getLong(1), "SELECT following FROM {t}" + WHERE, key(c, topic, broker, queue)));
        return found.isEmpty() ? -1 : found.get(0);
    }

    /**
     * Raises the offset of a queue in a transaction, after waiting for other transactions that have done so.
     *
     * @param next the offset of the last processed message, plus 1
     * @return the offset before: messages below it were processed already
     * @throws IllegalStateException if the connection is in auto-commit mode
     * @throws io.metaq.MetaQException if the database fails; roll the transaction back then
     */
    public long advance(Connection connection, String topic, String broker, int queue, long next) {
        try {
            Table.requireTransaction(connection);
            Dialect dialect = table.dialect(connection);
            Object[] key = key(connection, topic, broker, queue);
            insertIfMissing(connection, dialect, key);
            String lock = dialect == Dialect.SQLITE ? "" : " FOR UPDATE";
            long before = table.query(connection, row -> row.getLong(1), "SELECT following FROM {t}" + WHERE + lock, key).get(0);
            if (before < next) {
                table.update(connection, "UPDATE {t} SET following = ?" + WHERE, next, key[0], key[1], key[2], key[3]);
            }
            return before;
        } catch (SQLException e) {
            throw table.explain(e);
        }
    }

    private void insertIfMissing(Connection connection, Dialect dialect, Object[] key) throws SQLException {
        String ifPresent = dialect == Dialect.MYSQL ? " ON DUPLICATE KEY UPDATE queue = queue" : dialect == Dialect.H2 ? "" : " ON CONFLICT DO NOTHING";
        try {
            table.update(connection, "INSERT INTO {t} (consumers, topic, broker, queue, following) VALUES (?, ?, ?, ?, 0)" + ifPresent, key);
        } catch (SQLException e) {
            if (dialect != Dialect.H2 || !SqlErrors.DUPLICATE_KEY.is(e)) { // H2 has no such clause in all modes, but its transaction survives the error
                throw e;
            }
        }
    }

    /** Deletes the group's offsets of a topic. Call it when the topic was created again: its offsets begin at 0, and would count as processed. */
    public void forget(String topic) {
        table.separately(c -> table.update(c, "DELETE FROM {t} WHERE consumers = ? AND topic = ?", fit(c, group), fit(c, topic)));
    }

    private Object[] key(Connection connection, String topic, String broker, int queue) throws SQLException {
        return new Object[] {fit(connection, group), fit(connection, topic), fit(connection, broker), queue};
    }

    private String fit(Connection connection, String name) throws SQLException {
        return table.dialect(connection) == Dialect.SQLITE || name.codePointCount(0, name.length()) <= MAX_NAME ? name : "sha256:" + Hashes.sha256(name);
    }
}
