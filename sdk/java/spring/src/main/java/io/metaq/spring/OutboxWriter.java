package io.metaq.spring;

import io.metaq.MetaQException;
import io.metaq.jdbc.Outbox;
import io.metaq.jdbc.OutboxRow;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Chooses the connection for a row of the outbox, by the state of Spring's transactions on the thread. */
final class OutboxWriter {
    private static final Logger LOG = LoggerFactory.getLogger(Outbox.class);

    private final Supplier<@Nullable Connection> jtaConnection;
    private final Set<String> warnings = ConcurrentHashMap.newKeySet();

    OutboxWriter(Supplier<@Nullable Connection> jtaConnection) {
        this.jtaConnection = jtaConnection;
    }

    /** The result is false if the thread has no transaction. */
    boolean write(OutboxRow row) throws SQLException {
        TransactionPhase phase = TransactionPhase.current();
        boolean active = TransactionSynchronizationManager.isActualTransactionActive();
        List<Connection> bound = new ArrayList<>();
        BoundConnections.ofTransactions().values().forEach(holder -> bound.add(holder.getConnection()));
        if (phase == TransactionPhase.OPEN) {
            if (active) {
                writeInTransaction(row, bound);
            }
            return active;
        }
        // With several transactions on the thread, a bound connection may be that of an outer one, which is still open.
        Connection only = bound.size() == 1 && !BoundConnections.hasOtherResources() ? bound.get(0) : null;
        if (phase == TransactionPhase.ENDED || !active || only != null && (only.getAutoCommit() || only.isReadOnly())) {
            writeAfterEnd(row, only);
        } else if (only != null) {
            // Without an outbox in that database, only a transaction that is known to be new is refused: Spring may just log the exception.
            boolean inPlace = row.isRelayed(only) || BoundConnections.ofCaller(true) != null;
            TransactionSynchronizationManager.registerSynchronization(new LateCommit(row, inPlace ? insert(row, Collections.singletonList(only)) : null));
        } else {
            Connection begun = BoundConnections.ofCaller(true);
            if (begun == null && !bound.isEmpty()) {
                throw new IllegalStateException("the thread has transactions of several managers, and one has ended: send before the commit"
                    + " (BEFORE_COMMIT), or in a method with @Transactional(propagation = REQUIRES_NEW)");
            }
            writeInTransaction(row, begun == null ? bound : Collections.singletonList(begun));
        }
        return true;
    }

    private void writeInTransaction(OutboxRow row, List<Connection> bound) throws SQLException {
        Connection jta = bound.isEmpty() ? jtaConnection.get() : null;
        Connection caller = bound.size() > 1 ? BoundConnections.ofCaller(false) : null;
        List<Connection> candidates = jta != null ? Collections.singletonList(jta)
            : caller != null && row.isRelayed(caller) ? Collections.singletonList(caller) : bound;
        Connection connection = insert(row, candidates);
        if (candidates.size() > 1) {
            warnOnce("a message was sent within transactions of several data sources, and is atomic only with the one that has the outbox;"
                + " name the others in metaq.data-sources");
        }
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void afterCompletion(int status) {
                if (status != STATUS_ROLLED_BACK) {
                    row.wakeRelay();
                } else if (candidates.size() > 1) { // the row may be in the outer transaction
                    row.delete(connection);
                }
            }
        });
    }

    /** Inserts the row on the one connection that reaches the outbox. */
    private static Connection insert(OutboxRow row, List<Connection> candidates) throws SQLException {
        List<Connection> relayed = new ArrayList<>();
        for (Connection connection : candidates) {
            if (row.isRelayed(connection)) {
                relayed.add(connection);
            }
        }
        if (relayed.isEmpty()) {
            throw new IllegalStateException("this thread's transaction is not in a database that the outbox's relay reads: name the bean of its data source"
                + " in metaq.data-sources, or call Outbox.addDatabase");
        }
        if (relayed.size() > 1) {
            throw new IllegalStateException("this thread has transactions in several databases of the outbox: send in a method with @Transactional,"
                + " or choose one with Outbox.send(connection, message)");
        }
        row.insert(relayed.get(0));
        return relayed.get(0);
    }

    /** The connection of the ended transaction is preferred: if each thread took a second one, the pool could deadlock. */
    private void writeAfterEnd(OutboxRow row, @Nullable Connection ended) throws SQLException {
        if (ended != null && !ended.isClosed() && row.isRelayed(ended) && !ended.isReadOnly()) {
            row.commitOn(ended);
        } else {
            row.commitSeparately();
        }
        warnOfLateSend();
    }

    private void warnOfLateSend() {
        warnOnce("a message was sent after its transaction had ended, so it has a transaction of its own, and a crash between the two loses it;"
            + " a send in the transaction or in the phase BEFORE_COMMIT is atomic");
    }

    private void warnOnce(String text) {
        if (warnings.add(text)) {
            LOG.warn(text, new Throwable("the first such send"));
        }
    }

    /** Commits for code that has joined an ended transaction, which Spring does not commit again. After a new transaction, nothing is left to commit. */
    private final class LateCommit implements TransactionSynchronization {
        private final OutboxRow row;
        private final @Nullable Connection connection; // null if the row is not written yet
        private boolean committed;

        LateCommit(OutboxRow row, @Nullable Connection connection) {
            this.row = row;
            this.connection = connection;
        }

        @Override
        public void afterCommit() {
            try {
                if (connection == null) {
                    writeAfterEnd(row, null);
                } else if (!connection.getAutoCommit()) {
                    connection.commit();
                }
            } catch (SQLException e) {
                throw new MetaQException("the database has not committed a message that was sent after the commit: " + e.getMessage(), e);
            }
            committed = true;
            row.wakeRelay();
        }

        /** A callback that is registered during afterCommit gets only this call. One that is registered during afterCompletion gets an unknown status. */
        @Override
        public void afterCompletion(int status) {
            boolean joined = committed ? status == STATUS_UNKNOWN : status == STATUS_COMMITTED;
            if (joined && !committed) {
                afterCommit();
            }
            if (joined) {
                warnOfLateSend();
            }
        }
    }
}
