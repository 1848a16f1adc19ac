package io.metaq.jdbc;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Deletes the expired rows of a table that has the key work and the time until. */
final class ExpiringTable {
    private static final Logger LOG = LoggerFactory.getLogger(JdbcOnce.class);
    private static final int ROWS_AT_ONCE = 500;
    private static final long INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(10);

    private final Table table;
    private final String name;
    private final AtomicLong due = new AtomicLong(System.nanoTime());

    ExpiringTable(Table table, String suffix) {
        this.table = table;
        this.name = table.name() + suffix;
    }

    /** Deletes some rows if the interval has passed, or if the last call has left some. The result says whether more are left. */
    boolean deleteIfDue() {
        long time = due.get();
        long now = System.nanoTime();
        if (now - time < 0 || !due.compareAndSet(time, now + INTERVAL_NANOS)) {
            return false;
        }
        try {
            if (table.separately(this::delete) == ROWS_AT_ONCE) {
                due.set(now);
                return true;
            }
        } catch (RuntimeException e) {
            LOG.warn("expired rows are not deleted yet: {}", e.getMessage());
        }
        return false;
    }

    /** The rows are found without locks first, because MySQL would lock their neighbours too. */
    private int delete(Connection connection) throws SQLException {
        List<String> old = table.query(connection, row -> row.getString(1), "SELECT work FROM " + name + " WHERE until <= {now} ORDER BY until LIMIT ?",
            ROWS_AT_ONCE);
        return old.isEmpty() ? 0
            : table.update(connection, table.dialect(connection).deleteByKey(name, "work", old.size()) + " AND until <= {now}", old.toArray());
    }
}
