package metaq.matrix;

import java.lang.annotation.Annotation;
import java.lang.invoke.MethodHandles;
import java.util.List;
import java.util.Map;
import net.bytebuddy.ByteBuddy;
import net.bytebuddy.dynamic.loading.ClassLoadingStrategy;
import net.bytebuddy.implementation.SuperMethodCall;
import net.bytebuddy.matcher.ElementMatchers;
import org.springframework.core.annotation.MergedAnnotation;
import org.springframework.transaction.annotation.Isolation;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;

/** The forms of Transactional that a listener or a service can have. */
enum Attribute {
    NONE(Map.of()),
    REQUIRED(Map.of()),
    REQUIRES_NEW(Map.of("propagation", Propagation.REQUIRES_NEW)),
    NESTED(Map.of("propagation", Propagation.NESTED)),
    SUPPORTS(Map.of("propagation", Propagation.SUPPORTS)),
    MANDATORY(Map.of("propagation", Propagation.MANDATORY)),
    NOT_SUPPORTED(Map.of("propagation", Propagation.NOT_SUPPORTED)),
    NEVER(Map.of("propagation", Propagation.NEVER)),
    READ_ONLY(Map.of("readOnly", true)),
    SERIALIZABLE(Map.of("isolation", Isolation.SERIALIZABLE)),
    TIMEOUT(Map.of("timeout", 600)),
    ROLLBACK_FOR(Map.of("rollbackFor", Exception.class)),
    NO_ROLLBACK_FOR(Map.of("noRollbackFor", RuntimeException.class)),
    SECOND_MANAGER(Map.of("transactionManager", "secondManager"));

    private final Map<String, Object> values;
    private Class<?> service;

    Attribute(Map<String, Object> values) {
        this.values = values;
    }

    /** Generates a subclass in which the method has this form of the annotation. */
    Class<?> subclass(Class<?> base, String method, List<Annotation> onClass) {
        return new ByteBuddy().subclass(base).annotateType(onClass)
            .method(ElementMatchers.named(method)).intercept(SuperMethodCall.INSTANCE)
            .annotateMethod(this == NONE ? List.<Annotation>of() : List.of(MergedAnnotation.of(Transactional.class, values).synthesize()))
            .make().load(base.getClassLoader(), ClassLoadingStrategy.UsingLookup.of(MethodHandles.lookup())).getLoaded();
    }

    synchronized Class<?> service() {
        if (service == null) {
            service = subclass(Service.class, "call", List.of());
        }
        return service;
    }

    boolean in(Attribute... attributes) {
        return List.of(attributes).contains(this);
    }

    /** The base of the application's services. */
    public static class Service {
        public void call(Runnable work) {
            work.run();
        }
    }
}
