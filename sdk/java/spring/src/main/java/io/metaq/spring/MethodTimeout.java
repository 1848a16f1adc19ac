package io.metaq.spring;

import java.util.ArrayList;
import java.util.List;
import org.springframework.beans.PropertyAccessorFactory;
import org.springframework.transaction.support.ResourceHolderSupport;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ReflectionUtils;

/** Applies the timeout of a method to the transaction that the method has joined. Neither Spring nor Hibernate has a method that removes a timeout. */
final class MethodTimeout {
    private final List<Runnable> removals = new ArrayList<>();

    /** With negative seconds there is no timeout. */
    MethodTimeout(int seconds) {
        for (Object bound : TransactionSynchronizationManager.getResourceMap().values()) {
            Object resource = Reflection.target(bound);
            if (seconds >= 0 && resource instanceof ResourceHolderSupport) {
                ((ResourceHolderSupport) resource).setTimeoutInSeconds(seconds);
                removals.add(() -> PropertyAccessorFactory.forDirectFieldAccess(resource).setPropertyValue("deadline", null));
                Object entityManager = Reflection.call(resource, "getEntityManager");
                if (entityManager != null && Boolean.TRUE.equals(Reflection.call(resource, "isTransactionActive"))) {
                    limitHibernate(entityManager, seconds);
                }
            }
        }
    }

    private void limitHibernate(Object entityManager, int seconds) {
        Object session = Reflection.call(entityManager, "getDelegate");
        Object coordinator = session == null ? null : Reflection.call(session, "getJdbcCoordinator");
        String field = "transactionTimeOutInstant";
        if (coordinator != null && ReflectionUtils.findField(coordinator.getClass(), field, long.class) != null) {
            PropertyAccessorFactory.forBeanPropertyAccess(coordinator).setPropertyValue("transactionTimeOut", seconds);
            removals.add(() -> PropertyAccessorFactory.forDirectFieldAccess(coordinator).setPropertyValue(field, -1L));
        }
    }

    void remove() {
        removals.forEach(Runnable::run);
    }
}
