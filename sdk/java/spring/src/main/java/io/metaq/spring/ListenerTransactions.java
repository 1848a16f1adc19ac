package io.metaq.spring;

import io.metaq.MetaQException;
import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.IntSupplier;
import java.util.function.Supplier;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.aop.support.AopUtils;
import org.springframework.aop.support.StaticMethodMatcherPointcutAdvisor;
import org.springframework.core.Ordered;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.UnexpectedRollbackException;
import org.springframework.transaction.interceptor.TransactionAttribute;
import org.springframework.transaction.interceptor.TransactionAttributeSource;
import org.springframework.transaction.interceptor.TransactionalProxy;
import org.springframework.transaction.support.DefaultTransactionDefinition;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.util.ReflectionUtils;

/**
 * Begins the transactions of a listener that has none of its own. Spring ignores the attributes of a method that joins a transaction, so this class
 * applies those of the methods that would have begun one without {@link ProcessOnce}.
 */
final class ListenerTransactions {
    private static final Logger LOG = LoggerFactory.getLogger(ProcessOnce.class);
    private static final int DEFAULT = TransactionDefinition.ISOLATION_DEFAULT;
    private static final ThreadLocal<Open> OPEN = new ThreadLocal<>();

    private final SpringTransactions transactions;
    private final Databases databases;
    private final String name;
    private final boolean separate;
    private final Map<String, Boolean> ownManagers = new ConcurrentHashMap<>(); // by qualifier
    private final Set<Integer> wantedIsolations = ConcurrentHashMap.newKeySet();
    private volatile int poolIsolation = DEFAULT;

    /** With separate, the listener runs outside the transaction of its record. */
    ListenerTransactions(SpringTransactions transactions, Databases databases, String group, Object listener, boolean separate) {
        this.transactions = transactions;
        this.databases = databases;
        this.name = "@ProcessOnce of group " + group;
        this.separate = separate;
        Object target = Reflection.target(listener);
        ReflectionUtils.doWithFields(target.getClass(), field -> { // the calls of a template cannot be intercepted
            ReflectionUtils.makeAccessible(field);
            TransactionTemplate template = (TransactionTemplate) field.get(target);
            if (template != null && joins(template) && transactions.covers(template.getTransactionManager())) {
                wantedIsolations.add(template.getIsolationLevel());
            }
        }, field -> field.getType() == TransactionTemplate.class);
    }

    static boolean isTransactional(TransactionDefinition definition) {
        int propagation = definition.getPropagationBehavior();
        return propagation != TransactionDefinition.PROPAGATION_NOT_SUPPORTED && propagation != TransactionDefinition.PROPAGATION_NEVER;
    }

    /** Whether a method begins a transaction if the thread has none. */
    static boolean begins(TransactionDefinition definition) {
        return joins(definition) || definition.getPropagationBehavior() == TransactionDefinition.PROPAGATION_REQUIRES_NEW;
    }

    private static boolean joins(TransactionDefinition definition) {
        int propagation = definition.getPropagationBehavior();
        return propagation == TransactionDefinition.PROPAGATION_REQUIRED || propagation == TransactionDefinition.PROPAGATION_NESTED;
    }

    /** Runs work in the listener's own transaction, or else in a new one. */
    void run(Consumer<Connection> work) {
        Connection own = transactions.current();
        if (own != null) {
            work.accept(own);
            return;
        }
        if (TransactionSynchronizationManager.isActualTransactionActive()) { // the record would commit before the work
            throw new MetaQException(name + " runs in a transaction of another manager: name that manager in @ProcessOnce(transactionManager)");
        }
        boolean done = false;
        while (!done) { // the isolation changes a few times at most
            done = new Open().run(work);
        }
    }

    /** Calls the listener within {@link #run}. */
    int callListener(IntSupplier listener) {
        if (separate) {
            return suspended(listener::getAsInt);
        }
        Open open = OPEN.get();
        int succeeded = RoutingGuard.watch(transactions, open == null, listener);
        if (open != null && open.fatal != null) {
            throw open.fatal;
        }
        return succeeded;
    }

    private <T> T suspended(Supplier<T> work) {
        TransactionStatus none = transactions.manager().getTransaction(new DefaultTransactionDefinition(TransactionDefinition.PROPAGATION_NOT_SUPPORTED));
        try {
            return work.get();
        } finally {
            transactions.manager().commit(none);
        }
    }

    /** The strictest level that the listener's methods have asked for. */
    private int isolation() {
        int strictest = wantedIsolations.stream().mapToInt(level -> level == DEFAULT ? poolIsolation : level).max().orElse(DEFAULT);
        return strictest == poolIsolation ? DEFAULT : strictest;
    }

    private boolean isOwnManager(@Nullable String qualifier) {
        return ownManagers.computeIfAbsent(qualifier == null ? "" : qualifier, key -> {
            boolean own = transactions.covers(databases.manager(key));
            if (!own) {
                LOG.warn("{} does not cover the work of the transaction manager \"{}\", which a crash can repeat; see @ProcessOnce(transactionManager)",
                    name, key);
            }
            return own;
        });
    }

    /** One transaction that this class has begun. */
    private final class Open {
        private final int isolation = isolation();
        private final TransactionStatus status;
        private boolean inMethod;
        private boolean mustRestart;
        private @Nullable RuntimeException fatal; // counts even if the listener catches it
        private @Nullable Throwable committing; // by the rollback rules of the method that has thrown it

        Open() {
            DefaultTransactionDefinition definition = new DefaultTransactionDefinition();
            definition.setName(name);
            definition.setIsolationLevel(isolation);
            status = transactions.manager().getTransaction(definition);
        }

        /** Ends the transaction. The result is false if the work has to run again. */
        boolean run(Consumer<Connection> work) {
            OPEN.set(this);
            try {
                work.accept(transactions.require());
            } catch (Throwable e) {
                OPEN.remove();
                end(e);
                if (mustRestart) {
                    return false;
                }
                throw e;
            }
            OPEN.remove();
            try {
                transactions.manager().commit(status);
            } catch (UnexpectedRollbackException e) {
                throw OnceCall.notCommitted(e);
            }
            return true;
        }

        private void end(Throwable thrown) {
            try {
                if (fatal == null && committing != null && (committing == thrown || committing == thrown.getCause())) {
                    transactions.manager().commit(status);
                } else {
                    transactions.manager().rollback(status);
                }
            } catch (RuntimeException e) {
                if (e != thrown) {
                    thrown.addSuppressed(e);
                }
            }
        }

        @Nullable Object invoke(MethodInvocation method, TransactionAttribute attribute) throws Throwable {
            if (inMethod || !name.equals(TransactionSynchronizationManager.getCurrentTransactionName()) || !isOwnManager(attribute.getQualifier())
                || !joins(attribute)) {
                return method.proceed();
            }
            requireIsolation(attribute.getIsolationLevel(), method.getMethod());
            MethodTimeout timeout = new MethodTimeout(attribute.getTimeout());
            inMethod = true;
            try {
                Object result = method.proceed();
                try {
                    if (attribute.getTimeout() >= 0 && !status.isRollbackOnly()) {
                        status.flush(); // JPA writes within the timeout, as for the method's own commit
                    }
                } catch (RuntimeException e) {
                    fatal = e;
                    throw e;
                }
                return result;
            } catch (Throwable e) {
                committing = attribute.rollbackOn(e) ? null : e;
                throw e;
            } finally {
                inMethod = false;
                timeout.remove();
            }
        }

        /** A transaction cannot change its level after its first statement. */
        private void requireIsolation(int level, Method method) throws SQLException {
            if (level != DEFAULT && isolation == DEFAULT && poolIsolation == DEFAULT) {
                poolIsolation = transactions.require().getTransactionIsolation();
            }
            boolean added = wantedIsolations.add(level);
            if (isolation() != isolation) {
                mustRestart = true;
                fatal = new MetaQException(name + " begins its transaction again with the isolation of " + method + ", and keeps that isolation");
                if (added) {
                    LOG.info(fatal.getMessage());
                }
                throw fatal;
            }
        }
    }

    /** Sees the calls of {@code @Transactional} methods, and acts only within a transaction of this class. */
    static final class JoinAdvisor extends StaticMethodMatcherPointcutAdvisor {
        private static final long serialVersionUID = 1;

        private final transient @Nullable TransactionAttributeSource attributes;

        JoinAdvisor(@Nullable TransactionAttributeSource attributes) {
            this.attributes = attributes;
            setOrder(Ordered.LOWEST_PRECEDENCE - 1); // just outside Spring's interceptor
            setClassFilter(type -> attributes != null && attributes.isCandidateClass(type)
                && !TransactionalProxy.class.isAssignableFrom(type));
            setAdvice((MethodInterceptor) call -> {
                Open open = OPEN.get();
                TransactionAttribute attribute = open == null || attributes == null || call.getThis() == null ? null
                    : attributes.getTransactionAttribute(call.getMethod(), AopUtils.getTargetClass(call.getThis()));
                return open == null || attribute == null ? call.proceed() : open.invoke(call, attribute);
            });
        }

        @Override
        public boolean matches(Method method, Class<?> type) {
            return attributes != null && attributes.getTransactionAttribute(method, type) != null;
        }
    }
}
