package io.metaq.spring;

import io.metaq.MetaQException;
import java.util.Objects;
import java.util.function.IntSupplier;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * Fails a listener that chooses the target of a routing data source after its transaction has begun: its work would go to the wrong database.
 * The guard replaces the transaction's holder while the listener runs, because Spring asks a holder {@link #isVoid} at each lookup.
 */
final class RoutingGuard extends ConnectionHolder implements TransactionSynchronization {
    private final DataSource router;
    private final @Nullable Object target;
    private int wrongLookups;
    private boolean suspended;

    private RoutingGuard(ConnectionHolder original, DataSource router) {
        super(original.getConnection(), BoundConnections.isActive(original));
        setSynchronizedWithTransaction(original.isSynchronizedWithTransaction());
        if (original.hasTimeout()) {
            setTimeoutInMillis(original.getTimeToLiveInMillis());
        }
        this.router = router;
        this.target = Reflection.call(router, "determineTargetDataSource");
    }

    static int watch(DataSource source, IntSupplier listener) {
        DataSource router = DataSources.unwrap(source);
        Object key = !(router instanceof AbstractRoutingDataSource) ? null
            : BoundConnections.ofTransactions().keySet().stream().filter(bound -> DataSources.same(bound, source)).findFirst().orElse(null);
        if (key == null) {
            return listener.getAsInt();
        }
        ConnectionHolder original = Objects.requireNonNull(BoundConnections.ofTransactions().get(key));
        RoutingGuard guard = new RoutingGuard(original, router);
        TransactionSynchronizationManager.registerSynchronization(guard);
        rebind(key, guard);
        int succeeded;
        try {
            succeeded = listener.getAsInt();
        } catch (Throwable e) {
            guard.check(e);
            throw e;
        } finally {
            guard.suspended = true;
            rebind(key, original);
            if (guard.isRollbackOnly()) {
                original.setRollbackOnly();
            }
        }
        guard.check(null);
        return succeeded;
    }

    private static void rebind(Object key, ConnectionHolder holder) {
        TransactionSynchronizationManager.unbindResource(key);
        TransactionSynchronizationManager.bindResource(key, holder);
    }

    private void check(@Nullable Throwable cause) {
        if (wrongLookups > 0) {
            throw new MetaQException("the listener has chosen another target of the routing data source within the transaction of @ProcessOnce: choose it"
                + " in an aspect or a hook before the listener, or give the listener @Transactional to keep all its work in one database", cause);
        }
    }

    private boolean hasMoved() {
        return Reflection.call(router, "determineTargetDataSource") != target;
    }

    @Override
    public boolean isVoid() {
        if (!suspended && hasMoved()) {
            wrongLookups++;
        }
        return super.isVoid();
    }

    /** The last lookup was that of a manager which leaves this transaction, as for REQUIRES_NEW. */
    @Override
    public void suspend() {
        suspended = true;
        if (wrongLookups > 0 && hasMoved()) {
            wrongLookups--;
        }
    }

    @Override
    public void resume() {
        suspended = false;
    }
}
