package io.metaq.jdbc;

import io.metaq.MetaQException;
import io.metaq.OutgoingMessage;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** The tables of an outbox, and the leases by which relays share them. Both are those of the Go package outboxsql. */
final class OutboxTable {
    static final int BATCH = 500;
    static final int WINDOW = 5000; // the rows that one search reads
    static final long LONGEST_PAUSE = 10_000;
    private static final int SLOTS = 64;
    private static final int SLOTS_AT_ONCE = 16; // so that other relays find some
    private static final int FEW_REFUSED = 1000; // fewer set-aside rows are not worth a cursor
    private static final int BATCH_BYTES = 16 << 20;
    private static final long CLOCK_TOLERANCE = 1000;
    private static final long FIRST_PAUSE = 100;

    private final Table table;
    private volatile long clock; // the database's, at the last look
    private volatile @Nullable FilterSql filterSql;

    OutboxTable(Database database, String name) {
        table = new Table(database, name);
    }

    static List<String> schema(Dialect dialect, String name) {
        List<String> slots = new ArrayList<>();
        for (int slot = 0; slot < SLOTS; slot++) {
            slots.add("(" + slot + ", '', 0)");
        }
        return Arrays.asList(
            dialect.sql("CREATE TABLE " + name + " (\n\t" + String.join(",\n\t", "seq {serial}", "id VARCHAR(255) NOT NULL", "topic VARCHAR(255) NOT NULL",
                "lane BIGINT NOT NULL", "slot INTEGER NOT NULL", "added BIGINT NOT NULL", "attempts INTEGER NOT NULL DEFAULT 0",
                "resume BIGINT NOT NULL DEFAULT 0", "refused INTEGER NOT NULL DEFAULT 0", "problem VARCHAR(1000) NOT NULL DEFAULT ''",
                "data {bytes} NOT NULL") + "\n)"),
            dialect.createIndex(name, "lane", "lane, refused, resume"),
            dialect.createIndex(name, "first", "lane, refused, seq"),
            "CREATE TABLE " + name + "_slots (slot INTEGER PRIMARY KEY, holder VARCHAR(64) NOT NULL, until BIGINT NOT NULL)",
            "INSERT INTO " + name + "_slots (slot, holder, until) VALUES " + String.join(", ", slots));
    }

    void create() {
        table.create(dialect -> schema(dialect, table.name()), "SELECT slot FROM {t}_slots WHERE slot = 0");
    }

    /** Adds a row in the caller's transaction. */
    void put(Connection connection, OutgoingMessage message) {
        try {
            Table.requireTransaction(connection);
            insert(connection, message);
        } catch (SQLException e) {
            throw table.explain(e);
        }
    }

    /** Deletes the newest row with the message's lane and ID, in the caller's transaction. */
    void remove(Connection connection, OutgoingMessage message) {
        try {
            for (long seq : table.query(connection, row -> row.getLong(1),
                "SELECT seq FROM {t} WHERE lane = ? AND refused = 0 AND id = ? ORDER BY seq DESC LIMIT 1",
                EntryFormat.lane(message), ascii(message.id(), 255))) {
                table.update(connection, "DELETE FROM {t} WHERE seq = ?", seq);
            }
        } catch (SQLException e) {
            throw table.explain(e);
        }
    }

    private int insert(Connection connection, OutgoingMessage message) throws SQLException {
        long lane = EntryFormat.lane(message);
        boolean mayExceedPacket = table.dialect(connection) == Dialect.MYSQL && message.body().length > 1 << 20;
        try {
            return table.update(connection, "INSERT INTO {t} (id, topic, lane, slot, added, data) VALUES (?, ?, ?, ?, {now}, ?)",
                ascii(message.id(), 255), message.topic(), lane, (int) (lane & (SLOTS - 1)), EntryFormat.encode(message));
        } catch (SQLException e) {
            if (mayExceedPacket && !SqlErrors.MISSING_TABLE.is(e) && !SqlErrors.CONFLICT.is(e)) { // the server only closes the connection
                throw new MetaQException("the database has not taken a body of " + message.body().length + " bytes; max_allowed_packet has to be twice that: "
                    + e.getMessage(), e);
            }
            throw e;
        }
    }

    /** The columns id and problem are for people, and have to fit any character set. */
    private static String ascii(String text, int limit) {
        StringBuilder out = new StringBuilder();
        text.chars().limit(limit).forEach(c -> out.append(c == 0 || c > '~' ? String.format("\\u%04x", c) : (char) c));
        return out.substring(0, Math.min(out.length(), limit));
    }

    boolean isWaiting(OutgoingMessage message) {
        long lane = EntryFormat.lane(message);
        return !table.separately(c -> table.query(c, row -> true, "SELECT 1 FROM {t} WHERE lane = ? LIMIT 1", lane)).isEmpty();
    }

    /** The lowest and the highest number of a row, or zeros. A few set-aside rows before the first waiting row do not count. */
    long[] bounds() {
        return table.separately(connection -> table.query(connection, row -> new long[] {row.getLong(1), row.getLong(2)},
            "SELECT COALESCE((SELECT MIN(seq) FROM (SELECT seq, refused FROM {t} ORDER BY seq LIMIT " + FEW_REFUSED + ") m WHERE refused = 0),"
            + " (SELECT MIN(seq) FROM {t})), (SELECT MAX(seq) FROM {t})")).get(0);
    }

    /** The number at which a window of rows ends that begins behind another number, or the limit if that is lower. */
    long windowEnd(long after, long limit) {
        List<Long> end = table.separately(connection -> table.query(connection, row -> row.getLong(1),
            "SELECT seq FROM {t} WHERE seq > ? ORDER BY seq LIMIT 1 OFFSET " + (WINDOW - 1), after));
        return end.isEmpty() ? limit : Math.min(end.get(0), limit);
    }

    /** The first row of a window that may leave, leased or not, without its data. The inner LIMIT has the database check each lane only once. */
    @Nullable Entry first(Filter filter) {
        List<Entry> first = table.separately(connection -> {
            FilterSql where = filterSql(connection);
            List<Object> arguments = new ArrayList<>();
            String sql = "SELECT m.seq, m.lane, m.topic FROM (SELECT MIN(m.seq) AS seq, m.lane, m.topic FROM {t} m WHERE " + where.row(filter, arguments)
                + " GROUP BY m.lane, m.topic ORDER BY 1 LIMIT " + WINDOW + ") m WHERE " + where.lane(filter, arguments) + " ORDER BY m.seq LIMIT 1";
            return table.query(connection, row -> new Entry(row.getLong(1), row.getLong(2), row.getString(3), 0, new byte[0]), sql, arguments.toArray());
        });
        return first.isEmpty() ? null : first.get(0);
    }

    /** Only for a table that exists. */
    private FilterSql filterSql(Connection connection) throws SQLException {
        FilterSql known = filterSql;
        if (known == null) {
            known = new FilterSql(table, connection);
            filterSql = known;
        }
        return known;
    }

    /** Leases the slots of the oldest messages that may leave, and returns at most so many of their messages, in order. */
    List<Entry> take(String token, long leaseMillis, Filter filter, int size) {
        return table.separately(connection -> {
            followClock(connection, leaseMillis);
            List<Object> arguments = new ArrayList<>();
            String free = filterSql(connection).rowAndLane(filter, arguments);
            List<long[]> oldest = table.query(connection, row -> new long[] {row.getInt(1), row.getLong(2), row.getLong(3)},
                "SELECT m.slot, LENGTH(m.data), m.seq FROM {t} m WHERE m.slot IN (SELECT s.slot FROM {t}_slots s WHERE s.until <= {now}) AND " + free
                + " ORDER BY m.seq LIMIT " + 2 * SLOTS_AT_ONCE, arguments.toArray());
            if (oldest.isEmpty()) {
                return Collections.emptyList();
            }
            String slots = oldest.stream().map(row -> Long.toString(row[0])).distinct().limit(SLOTS_AT_ONCE).collect(Collectors.joining(","));
            table.update(connection, "UPDATE {t}_slots SET holder = ?, until = {now} + ? WHERE until <= {now} AND slot IN (" + slots + ")", token, leaseMillis);
            // The next query names the slots: with a subquery, PostgreSQL expects few rows and sorts the whole backlog.
            List<String> leased = table.query(connection, row -> row.getString(1), "SELECT slot FROM {t}_slots WHERE holder = ?", token);
            if (leased.isEmpty()) {
                return Collections.emptyList();
            }
            long largest = oldest.stream().mapToLong(row -> row[1]).max().orElse(0);
            if (filter.after > 0 && filter.upTo == 0) { // a full batch is not worth a search through all rows that cannot leave
                free += " AND m.seq <= ?";
                arguments.add(oldest.get(oldest.size() - 1)[2] + WINDOW);
            }
            arguments.add(Math.min(1 + BATCH_BYTES / (largest + 1), size));
            // A new query, so that the rows are gone which the slots' last holder has sent.
            List<Entry> entries = table.query(connection, row -> new Entry(row.getLong(1), row.getLong(2), row.getString(3), row.getInt(4), row.getBytes(5)),
                "SELECT m.seq, m.lane, m.topic, m.attempts, m.data FROM {t} m WHERE m.slot IN (" + String.join(",", leased) + ") AND " + free
                + " ORDER BY m.seq LIMIT ?", arguments.toArray());
            if (entries.isEmpty()) {
                release(connection, token);
            }
            return entries;
        });
    }

    /** If the database's clock was set back, leases begin anew and pauses end: both would otherwise last until it is there again. */
    private void followClock(Connection connection, long leaseMillis) throws SQLException {
        long before = clock;
        long[] times = table.query(connection, row -> new long[] {row.getLong(1), row.getLong(2)},
            before == 0 ? "SELECT {now}, COALESCE(MAX(added), 0) FROM {t}" : "SELECT {now}, 0").get(0);
        if (times[0] < Math.max(before, times[1]) - CLOCK_TOLERANCE) {
            table.update(connection, "UPDATE {t}_slots SET until = {now} + ? WHERE until > {now} + ?", leaseMillis, leaseMillis);
            table.update(connection, "UPDATE {t} SET resume = 0 WHERE resume > {now}");
        }
        clock = times[0];
    }

    /** Deletes what was sent, notes what has failed, and ends the leases. A pending row pauses its lane instead, which all relays respect. */
    void settle(String token, long leaseMillis, List<Entry> entries) {
        Object[] sent = entries.stream().filter(entry -> entry.sent).map(entry -> entry.seq).toArray();
        table.separately(own -> {
            ThreadTransactions.commit(own, connection -> {
                for (Entry entry : entries) {
                    if (entry.problem != null) {
                        table.update(connection, "UPDATE {t} SET attempts = attempts + 1, problem = ?, refused = ?, resume = {now} + ? WHERE seq = ?",
                            ascii(entry.problem.toString(), 1000), entry.refused() ? 1 : 0, pause(entry.attempts), entry.seq);
                    } else if (entry.pending) {
                        table.update(connection, "UPDATE {t} SET resume = {now} + ? WHERE seq = ?", leaseMillis, entry.seq);
                    }
                }
                if (sent.length > 0) {
                    table.update(connection, table.dialect(connection).deleteByKey(table.name(), "seq", sent.length), sent);
                }
                release(connection, token);
            });
            return sent.length;
        });
    }

    static long pause(int failures) {
        return Math.min(FIRST_PAUSE << Math.min(failures, 16), LONGEST_PAUSE);
    }

    private void release(Connection connection, String token) throws SQLException {
        table.update(connection, "UPDATE {t}_slots SET holder = '', until = 0 WHERE holder = ?", token);
    }

    OutboxStats stats() {
        return table.separately(connection -> table.query(connection,
            row -> new OutboxStats(row.getLong(1) - row.getLong(2), row.getLong(2), Duration.ofMillis(Math.max(row.getLong(3), 0))),
            "SELECT COUNT(*), COALESCE(SUM(refused), 0), COALESCE({now} - MIN(CASE WHEN refused = 0 THEN added END), 0) FROM {t}")).get(0);
    }

    int retryRefused() {
        return table.separately(connection -> table.update(connection, "UPDATE {t} SET attempts = 0, refused = 0, resume = 0 WHERE refused <> 0"));
    }
}
