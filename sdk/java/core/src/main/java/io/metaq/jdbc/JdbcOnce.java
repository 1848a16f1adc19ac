package io.metaq.jdbc;

import io.metaq.Hashes;
import io.metaq.MetaQException;
import io.metaq.Once;
import io.metaq.OnceKey;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/**
 * Records done work in the transaction of the work itself, so that no crash repeats an effect on this database. A message costs one statement for
 * each record, and one or two that check the transaction before the commit. The table is that of the Go package dedupsql.
 */
public final class JdbcOnce implements Once {
    private static final int MAX_KEY_BYTES = 255;
    private static final String VALUES = " (work, holder, until) VALUES (?, 'done', {now} + ?)";

    private final Database database;
    private final Table table;
    private final long keepMillis;
    private final ExpiringTable expiry;
    private final JdbcReplies replies;

    /** With the table metaq_dedup, and records for a week. */
    public JdbcOnce(Database database) {
        this(database, "metaq_dedup", Duration.ofDays(7));
    }

    /** With the name of the table, which may have a schema, and the time for which records are kept. */
    public JdbcOnce(Database database, String table, Duration keep) {
        if (keep.toMillis() < 1) {
            throw new IllegalArgumentException("keep is " + keep + ": it is at least 1 ms");
        }
        this.database = database;
        this.table = new Table(database, table);
        this.keepMillis = keep.toMillis();
        this.expiry = new ExpiringTable(this.table, "");
        this.replies = new JdbcReplies(this.table, keepMillis);
    }

    /** The database of the records. */
    public Database database() {
        return database;
    }

    /** A store with the same settings in another database. */
    public JdbcOnce withDatabase(Database other) {
        return new JdbcOnce(other, table.name(), Duration.ofMillis(keepMillis));
    }

    /** The store of replies that goes with the records. */
    public JdbcReplies replies() {
        return replies;
    }

    /** The statements of {@link #createTables}, for Flyway or Liquibase. */
    public static List<String> schema(Dialect dialect, String table) {
        return Arrays.asList(
            dialect.sql("CREATE TABLE " + table + " (work VARCHAR(255) {exact} NOT NULL PRIMARY KEY, holder VARCHAR(64) NOT NULL, until BIGINT NOT NULL)"),
            dialect.createIndex(table, "until", "until"));
    }

    /** Creates the table if it is missing. */
    public JdbcOnce createTables() {
        table.create(dialect -> schema(dialect, table.name()), "SELECT COUNT(work) FROM {t} WHERE 0 = 1");
        return this;
    }

    /** Asks the database whether the table exists. */
    public boolean hasTables() {
        return table.exists("");
    }

    /** The work runs in a transaction, whose connection is {@link Database#connection}. */
    @Override
    public boolean run(String name, String key, Runnable work) {
        return runBatch(Collections.singletonList(OnceKey.of(name, Objects.toString(key, ""))), fresh -> {
            work.run();
            return 1;
        }) > 0;
    }

    /** The work runs in one transaction, whose connection is {@link Database#connection}. */
    @Override
    public int runBatch(List<OnceKey> keys, BatchWork work) {
        deleteExpired();
        AtomicInteger succeeded = new AtomicInteger();
        try {
            database.transaction(connection -> {
                Claim claim = claim(connection, keys);
                succeeded.set(claim.fresh().isEmpty() ? 0 : work.run(claim.fresh()));
                claim.keepFirst(succeeded.get());
                claim.verify();
            });
        } catch (SQLException e) {
            throw table.explain(e);
        }
        return succeeded.get();
    }

    /** Records messages in a transaction of the caller, who then does the work and calls {@link Claim#verify} just before the commit. */
    public Claim claim(Connection connection, List<OnceKey> keys) {
        Claim claim = new Claim(connection);
        try {
            for (int i = 0; i < keys.size(); i++) {
                claim.add(i, keys.get(i));
            }
            claim.mark();
        } catch (SQLException e) {
            throw table.explain(e);
        }
        return claim;
    }

    /** Whether a committed record says that a message was processed. It uses a connection of its own. */
    public boolean isRecorded(OnceKey key) {
        return table.separately(c -> isDone(c, key.own()) || key.isScoped() && isDone(c, key) && !isDone(c, key.marker()));
    }

    private boolean isDone(Connection connection, OnceKey key) throws SQLException {
        return isDone(connection, key, "");
    }

    private boolean isDone(Connection connection, OnceKey key, String condition) throws SQLException {
        Dialect dialect = table.dialect(connection);
        return !table.query(connection, row -> true, "SELECT 1 FROM {t} WHERE work = ? AND holder = 'done'" + condition + readLock(dialect),
            rowKey(dialect, key.toString())).isEmpty();
    }

    /** Without a lock, MySQL reads from the transaction's snapshot. */
    private static String readLock(Dialect dialect) {
        return dialect == Dialect.MYSQL ? " LOCK IN SHARE MODE" : "";
    }

    /**
     * Records work in a transaction of the caller. A second caller waits for the end of the first one's transaction.
     *
     * @return false if the work was done already
     */
    public boolean record(Connection connection, String name, String key) {
        try {
            Table.requireTransaction(connection);
            Dialect dialect = table.dialect(connection);
            String work = rowKey(dialect, OnceKey.of(name, Objects.toString(key, "")).toString());
            if (dialect == Dialect.MYSQL || dialect == Dialect.H2) {
                return recordByInsert(connection, work);
            }
            return table.update(connection, "INSERT INTO {t} AS was" + VALUES + " ON CONFLICT (work) DO UPDATE SET holder = excluded.holder,"
                + " until = excluded.until WHERE was.holder <> excluded.holder", work, keepMillis) > 0;
        } catch (SQLException e) {
            throw table.explain(e);
        }
    }

    /** What an upsert of MySQL counts depends on the connection's settings, and H2 has none. A failed insert does not end the transaction there. */
    private boolean recordByInsert(Connection connection, String work) throws SQLException {
        try {
            return table.update(connection, "INSERT INTO {t}" + VALUES, work, keepMillis) > 0;
        } catch (SQLException e) {
            if (!SqlErrors.DUPLICATE_KEY.is(e)) {
                throw e;
            }
        }
        String[] found = table.query(connection, row -> new String[] {row.getString(1), row.getString(2)},
            "SELECT work, holder FROM {t} WHERE work = ?" + readLock(table.dialect(connection)), work).get(0); // the insert has locked the row
        if (!found[0].equals(work)) {
            throw new MetaQException("table " + table.name() + " takes the key \"" + work + "\" for \"" + found[0] + "\": it needs the collation utf8mb4_bin");
        }
        // Another holder is a Go handler with a lease.
        return !"done".equals(found[1]) && table.update(connection, "UPDATE {t} SET holder = 'done', until = {now} + ? WHERE work = ?", keepMillis, work) > 0;
    }

    /** A hash stands for what the column cannot tell apart. */
    static String rowKey(Dialect dialect, String work) {
        boolean fits = work.getBytes(StandardCharsets.UTF_8).length <= MAX_KEY_BYTES && work.indexOf(0) < 0;
        return fits && !(dialect == Dialect.MYSQL && work.endsWith(" ")) ? work : "sha256:" + Hashes.sha256(work);
    }

    /**
     * Deletes up to 500 expired records. It does nothing within 10 seconds after a call that has left none. Each run calls it; call it from a timer
     * if there may be no runs for long.
     *
     * @return whether more expired records are left
     */
    public boolean deleteExpired() {
        return expiry.deleteIfDue();
    }

    /** The records that an open transaction has written for a batch. */
    public final class Claim {
        private final Connection connection;
        private final List<Integer> fresh = new ArrayList<>();
        private final List<List<OnceKey>> records = new ArrayList<>(); // for each fresh message
        private @Nullable String token;

        private Claim(Connection connection) {
            this.connection = connection;
        }

        /** A new message is only inserted: under SERIALIZABLE, reads would make unrelated transactions conflict. */
        private void add(int index, OnceKey key) throws SQLException {
            List<OnceKey> written = new ArrayList<>();
            boolean first = insert(key, written);
            if (key.isScoped()) {
                if (first && !insert(key.marker(), written)) { // the marker must not expire first
                    update("UPDATE {t} SET until = {now} + " + keepMillis, key.marker());
                }
                first = (first || isDone(connection, key.marker()) || !isDone(connection, key, " AND until > {now}")) && insert(key.own(), written);
            }
            if (first) {
                fresh.add(index);
                records.add(written);
            }
        }

        /** Until {@link #verify}, one record has a token as its holder: after a rollback, a rival may have committed the same record. */
        private void mark() throws SQLException {
            if (!records.isEmpty() && table.dialect(connection) != Dialect.POSTGRES) {
                token = UUID.randomUUID().toString();
                changeHolder("done", token);
            }
        }

        private boolean changeHolder(String from, String to) throws SQLException {
            OnceKey own = records.get(0).get(records.get(0).size() - 1);
            return table.update(connection, "UPDATE {t} SET holder = ? WHERE work = ? AND holder = ?", to, rowKey(table.dialect(connection), own.toString()),
                from) > 0;
        }

        private boolean insert(OnceKey key, List<OnceKey> written) {
            return record(connection, key.name(), key.key()) && written.add(key);
        }

        private void update(String statement, OnceKey key) throws SQLException {
            table.update(connection, statement + " WHERE work = ?", rowKey(table.dialect(connection), key.toString()));
        }

        /** The indexes of the keys that had no record. */
        public List<Integer> fresh() {
            return Collections.unmodifiableList(fresh);
        }

        /** Deletes the records of all fresh messages but the first ones, so that those messages are processed when they come again. */
        public void keepFirst(int count) {
            try {
                while (records.size() > count) {
                    for (OnceKey key : records.get(records.size() - 1)) {
                        update("DELETE FROM {t}", key);
                    }
                    records.remove(records.size() - 1);
                }
            } catch (SQLException e) {
                throw table.explain(e);
            }
        }

        /**
         * Completes the records, and checks that a commit would keep them; call it once. After a failed statement, PostgreSQL turns the commit into a
         * rollback without an error. After a deadlock, MySQL has rolled back and begun a new transaction.
         *
         * @throws MetaQException if the database has given the transaction up
         */
        public void verify() {
            if (records.isEmpty()) {
                return;
            }
            String problem = "the database has rolled back the listener's transaction after an error that the listener has caught; let the error"
                + " through, or run that statement in a savepoint or another transaction";
            try {
                if (token == null) {
                    table.query(connection, row -> true, "SELECT 1");
                } else if (!changeHolder(token, "done")) {
                    throw new MetaQException(problem);
                }
            } catch (SQLException e) {
                throw "25P02".equals(e.getSQLState()) ? new MetaQException(problem + ": " + (e.getCause() != null ? e.getCause() : e).getMessage(), e)
                    : table.explain(e);
            }
        }
    }
}
