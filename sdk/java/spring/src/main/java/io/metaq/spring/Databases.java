package io.metaq.spring;

import io.metaq.jdbc.Database;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.annotation.BeanFactoryAnnotationUtils;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.interceptor.TransactionInterceptor;

/** Finds the application's databases and transaction managers for the outbox and the records. */
final class Databases {
    private final ListableBeanFactory beans;
    private final List<String> names;

    Databases(ListableBeanFactory beans, MetaQProperties properties) {
        this.beans = beans;
        this.names = properties.getDataSources();
    }

    /** The only or primary data source, or else the first of metaq.data-sources. */
    Database main() {
        DataSource source = mainSource();
        return Database.of(source, new SpringTransactions(source, managerOf(source)));
    }

    private DataSource mainSource() {
        return beans.getBeanProvider(DataSource.class).getIfUnique(() -> named(names.get(0)));
    }

    /** One database for each pool that gets tables, beginning with the main one. All have its transactions. */
    List<Database> all(Database main) {
        Map<Object, Database> all = new LinkedHashMap<>();
        DataSource own = main.transactions() instanceof SpringTransactions ? ((SpringTransactions) main.transactions()).source() : null;
        List<DataSource> sources = names.stream().map(this::named).collect(Collectors.toList());
        if (own != null && isNamed(own)) {
            sources.add(0, own);
        } else {
            all.put(own == null ? main : DataSources.unwrap(own), main);
        }
        sources.stream().flatMap(source -> DataSources.targets(source).stream())
            .forEach(target -> all.putIfAbsent(DataSources.unwrap(target), Database.of(target, main.transactions())));
        return new ArrayList<>(all.values());
    }

    boolean isNamed(DataSource source) {
        return names.stream().anyMatch(name -> DataSources.same(named(name), source));
    }

    private DataSource named(String name) {
        if (!beans.containsBean(name) || !beans.isTypeMatch(name, DataSource.class)) {
            throw new IllegalStateException("metaq.data-sources names \"" + name + "\", but the beans of the type DataSource are "
                + Arrays.toString(beans.getBeanNamesForType(DataSource.class)));
        }
        return beans.getBean(name, DataSource.class);
    }

    private PlatformTransactionManager managerOf(DataSource source) {
        ObjectProvider<PlatformTransactionManager> managers = beans.getBeanProvider(PlatformTransactionManager.class);
        PlatformTransactionManager primary = managers.getIfUnique();
        if (primary != null && (SpringTransactions.isJta(primary) || DataSources.same(DataSources.of(primary), source))) {
            return primary;
        }
        return managers.stream().filter(manager -> DataSources.same(DataSources.of(manager), source)).findFirst()
            .orElseGet(() -> primary != null ? primary : new DataSourceTransactionManager(source));
    }

    /** The manager that {@code @Transactional} means by a qualifier, which may be empty; null if there is no default manager. */
    @Nullable TransactionManager manager(@Nullable String qualifier) {
        if (qualifier != null && !qualifier.isEmpty()) {
            return BeanFactoryAnnotationUtils.qualifiedBeanOfType(beans, TransactionManager.class, qualifier);
        }
        TransactionInterceptor interceptor = beans.getBeanProvider(TransactionInterceptor.class).getIfUnique();
        return interceptor != null && interceptor.getTransactionManager() != null ? interceptor.getTransactionManager()
            : beans.getBeanProvider(TransactionManager.class).getIfUnique();
    }
}
