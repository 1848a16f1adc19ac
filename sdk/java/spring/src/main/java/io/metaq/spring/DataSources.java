package io.metaq.spring;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.Objects;
import java.util.Set;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.datasource.TransactionAwareDataSourceProxy;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Looks behind proxying and routing data sources. */
final class DataSources {
    private static final int HIKARI_DEFAULT_SIZE = 10;

    private DataSources() {
    }

    /** The data source of a JDBC, JPA or Hibernate manager, or null. */
    static @Nullable DataSource of(Object manager) {
        Object source = Reflection.call(Reflection.target(manager), "getDataSource");
        return source instanceof DataSource ? (DataSource) source : null;
    }

    /** The pool or the router behind Spring's proxies. */
    static DataSource unwrap(DataSource source) {
        DataSource plain = (DataSource) Reflection.target(source);
        DataSource target = plain instanceof DelegatingDataSource ? ((DelegatingDataSource) plain).getTargetDataSource() : null;
        return target == null ? plain : unwrap(target);
    }

    static boolean same(@Nullable Object a, @Nullable DataSource b) {
        return a instanceof DataSource && b != null && unwrap((DataSource) a) == unwrap(b);
    }

    /** The targets of a router, the default one first; or else the data source itself. */
    static Set<DataSource> targets(DataSource source) {
        if (!(unwrap(source) instanceof AbstractRoutingDataSource)) {
            return Collections.singleton(source);
        }
        AbstractRoutingDataSource router = (AbstractRoutingDataSource) unwrap(source);
        Set<DataSource> targets = new LinkedHashSet<>();
        if (router.getResolvedDefaultDataSource() != null) {
            targets.addAll(targets(router.getResolvedDefaultDataSource()));
        }
        try {
            router.getResolvedDataSources().values().forEach(target -> targets.addAll(targets(target)));
        } catch (IllegalStateException e) { // a subclass that finds its targets by itself
            return Collections.singleton(source);
        }
        return targets.isEmpty() ? Collections.singleton(source) : targets;
    }

    /** The most connections of the smallest pool behind a data source, or 0 if no pool tells. */
    static int poolSize(DataSource source) {
        return targets(source).stream().mapToInt(target -> sizeOf(unwrap(target))).filter(size -> size > 0).min().orElse(0);
    }

    private static int sizeOf(DataSource pool) {
        for (String getter : new String[] {"getMaximumPoolSize", "getMaxActive", "getMaxTotal", "getMaxPoolSize"}) { // Hikari, Druid, DBCP, c3p0
            Object size = Reflection.call(pool, getter);
            if (size instanceof Integer) {
                return (Integer) size < 0 && "getMaximumPoolSize".equals(getter) ? HIKARI_DEFAULT_SIZE : (Integer) size; // negative before its start
            }
        }
        try {
            DataSource inner = pool instanceof AbstractRoutingDataSource ? null : pool.unwrap(DataSource.class);
            return inner == null || inner == pool ? 0 : sizeOf(inner);
        } catch (SQLException e) {
            return 0;
        }
    }

    /** Opens a connection that is not that of the thread's transaction. */
    static Connection connect(DataSource source) throws SQLException {
        boolean mayBeBound = !TransactionSynchronizationManager.getResourceMap().isEmpty() || TransactionSynchronizationManager.isSynchronizationActive();
        if (mayBeBound && source.isWrapperFor(TransactionAwareDataSourceProxy.class)) {
            return connect(Objects.requireNonNull(source.unwrap(TransactionAwareDataSourceProxy.class).getTargetDataSource()));
        }
        return source.getConnection();
    }
}
