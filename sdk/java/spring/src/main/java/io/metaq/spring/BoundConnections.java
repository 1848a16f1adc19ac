package io.metaq.spring;

import java.sql.Connection;
import java.util.Arrays;
import java.util.IdentityHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.jdbc.datasource.JdbcTransactionObjectSupport;
import org.springframework.transaction.NoTransactionException;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.interceptor.TransactionAspectSupport;
import org.springframework.transaction.support.DefaultTransactionStatus;
import org.springframework.transaction.support.ResourceHolderSupport;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Reads which connections Spring's transaction managers have bound to the thread. */
final class BoundConnections {
    private BoundConnections() {
    }

    /** The holders of the thread's transactions, by data source. */
    static Map<Object, ConnectionHolder> ofTransactions() {
        Map<Object, ConnectionHolder> holders = new IdentityHashMap<>();
        TransactionSynchronizationManager.getResourceMap().forEach((source, resource) -> {
            if (resource instanceof ConnectionHolder && belongsToManager((ConnectionHolder) resource)) {
                holders.put(source, (ConnectionHolder) resource);
            }
        });
        return holders;
    }

    /**
     * In a transaction of another data source, JdbcTemplate binds a connection that nobody commits; its holder is synchronized and not active.
     * The holder of a JDBC manager is both, and that of a JPA manager neither.
     */
    private static boolean belongsToManager(ConnectionHolder holder) {
        return !holder.isSynchronizedWithTransaction() || Boolean.TRUE.equals(Reflection.call(holder, "isTransactionActive"));
    }

    /** Whether the thread may also have a transaction without JDBC, as of MongoDB or Kafka. */
    static boolean hasOtherResources() {
        return TransactionSynchronizationManager.getResourceMap().entrySet().stream().anyMatch(bound -> bound.getKey() instanceof TransactionManager
            || bound.getValue() instanceof ResourceHolderSupport && !(bound.getValue() instanceof ConnectionHolder)
            && !bound.getValue().getClass().getName().matches("org\\.(springframework\\.orm|mybatis)\\..*"));
    }

    /**
     * The connection of the {@code @Transactional} method that the thread is in. It is null if a template or a callback of a commit is nearer, because
     * Spring does not tell their transactions.
     *
     * @param begun whether the method must have begun its transaction
     */
    static @Nullable Connection ofCaller(boolean begun) {
        String nearest = Arrays.stream(new Throwable().getStackTrace()).map(StackTraceElement::getClassName)
            .filter(type -> type.startsWith("org.springframework.transaction.")).findFirst().orElse("");
        if (!nearest.startsWith("org.springframework.transaction.interceptor.")) {
            return null;
        }
        try {
            TransactionStatus status = TransactionAspectSupport.currentTransactionStatus();
            boolean usable = status instanceof DefaultTransactionStatus && ((DefaultTransactionStatus) status).hasTransaction()
                && (status.isNewTransaction() || !begun);
            Object transaction = usable ? ((DefaultTransactionStatus) status).getTransaction() : null;
            return transaction instanceof JdbcTransactionObjectSupport && ((JdbcTransactionObjectSupport) transaction).hasConnectionHolder()
                ? ((JdbcTransactionObjectSupport) transaction).getConnectionHolder().getConnection() : null;
        } catch (NoTransactionException e) {
            return null;
        }
    }
}
