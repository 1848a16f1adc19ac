package io.metaq.spring;

import io.metaq.MetaQException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.IntSupplier;
import javax.sql.DataSource;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.jdbc.datasource.ConnectionProxy;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * Fails a listener that chooses the target of a routing data source after its record has fixed the connection: its work would go to the wrong database.
 * While the listener runs, a proxy stands for each holder of the transaction, because Spring calls a holder's isVoid at each lookup.
 */
final class RoutingGuard implements MethodInterceptor, TransactionSynchronization {
    private final DataSource router;
    private final @Nullable Object target;
    private final Object key;
    private final Object holder;
    private int wrongLookups;
    private boolean suspended;

    private RoutingGuard(DataSource router, Object key, Object holder) {
        this.router = router;
        this.target = Reflection.call(router, "determineTargetDataSource");
        this.key = key;
        this.holder = holder;
    }

    /** A transaction of the listener's own has its connection from the start, with or without a record, unless it connects lazily. */
    static int watch(SpringTransactions transactions, boolean ownTransaction, IntSupplier listener) {
        DataSource router = DataSources.unwrap(transactions.source());
        if (!(router instanceof AbstractRoutingDataSource) || ownTransaction && !connectsLazily(transactions)) {
            return listener.getAsInt();
        }
        List<RoutingGuard> guards = new ArrayList<>();
        TransactionSynchronizationManager.getResourceMap().forEach((key, holder) -> {
            if (DataSources.same(key, router) || holder.getClass().getName().startsWith("org.springframework.orm.")) {
                guards.add(new RoutingGuard(router, key, holder));
            }
        });
        guards.forEach(RoutingGuard::install);
        int succeeded;
        try {
            succeeded = listener.getAsInt();
        } catch (Throwable e) {
            check(guards, e);
            throw e;
        } finally {
            guards.forEach(RoutingGuard::remove);
        }
        check(guards, null);
        return succeeded;
    }

    private static boolean connectsLazily(SpringTransactions transactions) {
        Object factory = Reflection.call(transactions.manager(), "getEntityManagerFactory");
        Map<?, ?> properties = factory == null ? null : (Map<?, ?>) Reflection.call(factory, "getProperties");
        return transactions.require() instanceof ConnectionProxy
            || properties != null && "true".equals(String.valueOf(properties.get("hibernate.connection.provider_disables_autocommit")));
    }

    private static void check(List<RoutingGuard> guards, @Nullable Throwable cause) {
        if (guards.stream().anyMatch(guard -> guard.wrongLookups > 0)) {
            throw new MetaQException("the listener has chosen another target of the routing data source within the transaction of @ProcessOnce: choose it"
                + " in an aspect or a hook before the listener, or leave the transaction with REQUIRES_NEW or NOT_SUPPORTED", cause);
        }
    }

    private void install() {
        ProxyFactory proxy = new ProxyFactory();
        proxy.setTarget(holder);
        proxy.setProxyTargetClass(true);
        proxy.addAdvice(this);
        bind(proxy.getProxy(holder.getClass().getClassLoader()));
        TransactionSynchronizationManager.registerSynchronization(this);
    }

    private void remove() {
        suspended = true;
        bind(holder);
    }

    private void bind(Object resource) {
        TransactionSynchronizationManager.unbindResource(key);
        TransactionSynchronizationManager.bindResource(key, resource);
    }

    private boolean hasMoved() {
        return Reflection.call(router, "determineTargetDataSource") != target;
    }

    @Override
    public @Nullable Object invoke(MethodInvocation call) throws Throwable {
        if (!suspended && "isVoid".equals(call.getMethod().getName()) && hasMoved()) {
            wrongLookups++;
        }
        return call.proceed();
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
