package metaq.matrix;

import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.util.Map;
import javax.sql.DataSource;
import metaq.matrix.SetUp.Db;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.Advisor;
import org.springframework.aop.support.DefaultPointcutAdvisor;
import org.springframework.aop.support.annotation.AnnotationMatchingPointcut;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;

/** Routes by a thread-local tenant. */
final class Tenants extends AbstractRoutingDataSource {
    private static final ThreadLocal<Db> CURRENT = new ThreadLocal<>();

    /** Has the aspect choose the second tenant. */
    @Retention(RetentionPolicy.RUNTIME)
    public @interface Second {
    }

    Tenants(DataSource first, DataSource second) {
        setDefaultTargetDataSource(first);
        setTargetDataSources(Map.of(Db.FIRST, first, Db.SECOND, second));
        afterPropertiesSet();
    }

    static void as(Db tenant, Runnable code) {
        Db before = CURRENT.get();
        CURRENT.set(tenant);
        try {
            code.run();
        } finally {
            CURRENT.set(before);
        }
    }

    static Advisor aspect() {
        DefaultPointcutAdvisor advisor = new DefaultPointcutAdvisor(new AnnotationMatchingPointcut(Second.class), (MethodInterceptor) call -> {
            CURRENT.set(Db.SECOND);
            try {
                return call.proceed();
            } finally {
                CURRENT.remove();
            }
        });
        advisor.setOrder(0); // outside Transactional
        return advisor;
    }

    @Override
    protected Object determineCurrentLookupKey() {
        return CURRENT.get();
    }
}
