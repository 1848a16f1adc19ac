package io.metaq.jdbc;

import io.metaq.MetaQException;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;

/** Transactions of plain JDBC, bound to their threads. */
final class ThreadTransactions implements Transactions {
    private final DataSource source;
    private final ThreadLocal<Open> open = new ThreadLocal<>();

    ThreadTransactions(DataSource source) {
        this.source = source;
    }

    @Override
    public void run(Work work) throws SQLException {
        Open outer = open.get();
        if (outer != null) {
            outer.join(work);
            return;
        }
        List<Runnable> afterCommit;
        try (Connection connection = source.getConnection()) {
            Open transaction = new Open(connection);
            afterCommit = transaction.afterCommit;
            open.set(transaction);
            commit(connection, same -> transaction.runOutermost(work));
        } finally {
            open.remove();
        }
        afterCommit.forEach(Runnable::run);
    }

    /** Runs work in a transaction of a connection that has none. */
    static void commit(Connection connection, Work work) throws SQLException {
        boolean autoCommit = connection.getAutoCommit();
        connection.setAutoCommit(false);
        try {
            work.run(connection);
            connection.commit();
        } catch (Throwable e) { // also the checked exceptions of Kotlin and Lombok
            try {
                connection.rollback();
                connection.setAutoCommit(autoCommit);
            } catch (SQLException second) {
                e.addSuppressed(second);
            }
            throw e;
        }
        connection.setAutoCommit(autoCommit);
    }

    @Override
    public @Nullable Connection current() {
        return open.get() == null ? null : open.get().connection;
    }

    @Override
    public void afterCommit(Runnable action) {
        open.get().afterCommit.add(action);
    }

    private static final class Open {
        private final Connection connection;
        private final List<Runnable> afterCommit = new ArrayList<>();
        private boolean failed;

        Open(Connection connection) {
            this.connection = connection;
        }

        void join(Work work) throws SQLException {
            boolean done = false;
            try {
                work.run(connection);
                done = true;
            } finally {
                failed |= !done;
            }
        }

        void runOutermost(Work work) throws SQLException {
            work.run(connection);
            if (failed) {
                throw new MetaQException("the transaction is rolled back, because a nested one has failed: do not catch its exception");
            }
        }
    }
}
