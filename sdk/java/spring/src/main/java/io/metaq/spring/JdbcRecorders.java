package io.metaq.spring;

import io.metaq.Once;
import io.metaq.jdbc.Database;
import io.metaq.jdbc.JdbcOnce;
import io.metaq.jdbc.Outbox;
import java.lang.reflect.Method;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.aop.Advisor;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.context.SmartLifecycle;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.interceptor.TransactionAttribute;
import org.springframework.transaction.interceptor.TransactionAttributeSource;
import org.springframework.transaction.interceptor.TransactionInterceptor;

/** Chooses the database and the transaction for the records of each listener, and has what the listeners of one pool share. */
final class JdbcRecorders implements Recorder.Factory, SmartLifecycle {
    private static final Logger LOG = LoggerFactory.getLogger(ProcessOnce.class);
    private static final long CLEANING_SECONDS = 5;

    private final BeanFactory beans;
    private final Databases databases;
    private final MetaQProperties properties;
    private final Map<DataSource, Semaphore> permits = new IdentityHashMap<>();
    private final Map<DataSource, List<JdbcOnce>> tables = new IdentityHashMap<>();
    private final Map<Object, BooleanSupplier> cleaners = new ConcurrentHashMap<>();
    private @Nullable ScheduledExecutorService timer;

    JdbcRecorders(BeanFactory beans, Databases databases, MetaQProperties properties) {
        this.beans = beans;
        this.databases = databases;
        this.properties = properties;
    }

    @Override
    public synchronized @Nullable Recorder create(Once once, ProcessOnce annotation, Object bean, @Nullable Method method, String group) {
        if (!(once instanceof JdbcOnce) || !(((JdbcOnce) once).database().transactions() instanceof SpringTransactions)) {
            return null;
        }
        JdbcOnce main = (JdbcOnce) once;
        SpringTransactions transactions = (SpringTransactions) main.database().transactions();
        TransactionAttribute attribute = method == null ? null : attributeOf(bean, method);
        TransactionManager own = attribute == null ? null : databases.manager(attribute.getQualifier());
        TransactionManager wanted = annotation.transactionManager().isEmpty() ? own : databases.manager(annotation.transactionManager());
        JdbcOnce store = main;
        DataSource source = wanted == null ? null : DataSources.of(wanted);
        if (source != null && wanted instanceof PlatformTransactionManager) {
            SpringTransactions chosen = new SpringTransactions(source, (PlatformTransactionManager) wanted);
            if (transactions.covers(wanted)) {
                transactions = chosen;
            } else if (addDatabase(main, chosen)) {
                transactions = chosen;
                store = main.withDatabase(Database.of(source, chosen));
            }
        }
        boolean separate = attribute != null && (attribute.isReadOnly() || !ListenerTransactions.isTransactional(attribute));
        boolean sameManager = own == null || transactions.covers(own);
        if (!sameManager || wanted != null && !transactions.covers(wanted) || attribute != null && separate && !attribute.isReadOnly()) {
            LOG.warn("the listener of group {} does not share a transaction with the record of @ProcessOnce, so a crash between the two repeats its work;"
                + " it needs a JDBC or JPA transaction in a database of metaq.data-sources", group);
        }
        boolean joins = sameManager && !separate && (attribute == null || ListenerTransactions.begins(attribute));
        List<JdbcOnce> targets = tablesOf(store, transactions);
        ListenerTransactions begun = new ListenerTransactions(transactions, databases, group, bean, separate);
        return new JdbcRecorder(store, store != main && main.hasTables() ? main : null, begun, joins, permitsOf(transactions.source()),
            () -> keepReplies(targets));
    }

    private static @Nullable TransactionAttribute attributeOf(Object bean, Method method) {
        for (Object proxy = bean; proxy instanceof Advised; proxy = AopProxyUtils.getSingletonTarget(proxy)) {
            for (Advisor advisor : ((Advised) proxy).getAdvisors()) {
                TransactionAttributeSource source = advisor.getAdvice() instanceof TransactionInterceptor
                    ? ((TransactionInterceptor) advisor.getAdvice()).getTransactionAttributeSource() : null;
                TransactionAttribute attribute = source == null ? null : source.getTransactionAttribute(method, AopProxyUtils.ultimateTargetClass(bean));
                if (attribute != null) {
                    return attribute;
                }
            }
        }
        return null;
    }

    /** Gives the database of a listener's own manager the records, and the outbox for the listener's sends. The result says whether it has. */
    private boolean addDatabase(JdbcOnce main, SpringTransactions transactions) {
        DataSource source = transactions.source();
        if (databases.isNamed(source) || tables.containsKey(DataSources.unwrap(source))) {
            return true;
        }
        Database database = Database.of(source, transactions);
        if (!properties.isCreateTables() || !database.isSupported()) {
            return false;
        }
        main.withDatabase(database).createTables();
        if (properties.getOutbox().getFile() == null) {
            beans.getBeanProvider(Outbox.class).ifUnique(outbox -> outbox.addDatabase(database).createTables());
        }
        return true;
    }

    private List<JdbcOnce> tablesOf(JdbcOnce store, SpringTransactions transactions) {
        DataSource source = transactions.source();
        List<JdbcOnce> targets = tables.computeIfAbsent(DataSources.unwrap(source), key -> !databases.isNamed(source) ? Collections.singletonList(store)
            : DataSources.targets(source).stream().map(target -> store.withDatabase(Database.of(target, transactions))).collect(Collectors.toList()));
        targets.forEach(target -> cleaners.put(target, target::deleteExpired));
        return targets;
    }

    private boolean keepReplies(List<JdbcOnce> targets) {
        for (JdbcOnce target : targets) {
            if (!(properties.isCreateTables() ? target.replies().createTables() : target.replies()).hasTables()) {
                return false;
            }
            cleaners.put(target.replies(), target.replies()::deleteExpired);
        }
        return true;
    }

    /** Each delivery holds a connection. With less than half of the pool, one can always finish although each takes two more, as by REQUIRES_NEW. */
    private Semaphore permitsOf(DataSource source) {
        return permits.computeIfAbsent(DataSources.unwrap(source), key -> {
            int size = DataSources.poolSize(source);
            int limit = properties.getOnce().getMaxConcurrency();
            if (limit == 0 && size == 0) {
                LOG.warn("{} does not tell the size of its pool: set metaq.once.max-concurrency to less than half of it, or listeners with @ProcessOnce"
                    + " can take all connections", key.getClass().getName());
                return new Semaphore(Integer.MAX_VALUE);
            }
            if (limit == 0) {
                limit = Math.max((size - 1) / 2, 1);
                LOG.info("listeners with @ProcessOnce process at most {} messages at a time, because their pool has {} connections; enlarge the pool,"
                    + " or set metaq.once.max-concurrency", limit, size);
            }
            return new Semaphore(limit, true);
        });
    }

    @Override
    public synchronized void start() {
        timer = Executors.newSingleThreadScheduledExecutor(task -> {
            Thread thread = new Thread(task, "metaq-once-cleaner");
            thread.setDaemon(true);
            return thread;
        });
        timer.scheduleWithFixedDelay(() -> cleaners.values().forEach(cleaner -> {
            boolean more = true;
            while (more && isRunning()) {
                more = cleaner.getAsBoolean();
            }
        }), CLEANING_SECONDS, CLEANING_SECONDS, TimeUnit.SECONDS);
    }

    @Override
    public synchronized void stop() {
        if (timer != null) {
            timer.shutdown();
            timer = null;
        }
    }

    @Override
    public synchronized boolean isRunning() {
        return timer != null;
    }
}
