package io.metaq.spring;

import io.metaq.Once;
import io.metaq.OnceKey;
import io.metaq.Processor;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.aop.support.AopUtils;
import org.springframework.aop.support.NameMatchMethodPointcutAdvisor;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.scheduling.annotation.Async;

/**
 * What the starter puts around one listener. The {@link #processor} goes around the client's listener. After {@link #intercept}, messages are recorded
 * at the application's method instead: inside its transaction and the framework's retries, and before a reply leaves.
 */
final class ListenerBinding {
    private static final Logger LOG = LoggerFactory.getLogger(ProcessOnce.class);

    private final Processor processor;
    private final @Nullable Recorder recorder;
    private final Object bean;
    private final @Nullable Method method;
    private final ThreadLocal<OnceCall> current = new ThreadLocal<>();
    private boolean intercepted;
    private boolean advised;
    private @Nullable Function<Object, byte[]> replyEncoder;
    private Predicate<@Nullable Object> isFailure = result -> false;

    ListenerBinding(Processor.Builder builder, @Nullable Recorder recorder, Object bean, @Nullable Method method) {
        this.recorder = recorder;
        this.bean = bean;
        this.method = method;
        this.processor = builder.once(recorder == null ? null : new Deferred(recorder)).build();
    }

    Processor processor() {
        return processor;
    }

    boolean processesOnce() {
        return recorder != null;
    }

    /** Declares that each call of the listener's method, with one message, goes through {@link #invoke}. */
    void intercept() {
        intercepted = true;
        Method own = method;
        Advised proxy = recorder != null && own != null && recorder.joinsListener() ? innermostProxy(own) : null;
        if (proxy != null && own != null) {
            NameMatchMethodPointcutAdvisor advisor = new NameMatchMethodPointcutAdvisor((MethodInterceptor) call -> record(() -> proceed(call)));
            advisor.setMappedName(own.getName());
            proxy.addAdvisor(advisor);
            advised = true;
        }
    }

    /** Like {@link #intercept}, but the record covers all that {@link #invoke} calls, and not only the listener's method. */
    void interceptOutside() {
        intercepted = true;
    }

    /** Names the results by which the listener asks for a retry. They roll back the record together with the work. */
    void failsIf(Predicate<@Nullable Object> condition) {
        isFailure = condition;
    }

    /** Lets this thread's message be acknowledged without a record, because an error handler of the application has taken it. */
    void settle() {
        OnceCall call = current.get();
        if (call != null) {
            call.started = false;
        }
    }

    /** Has the results of the listener stored, so that {@link #invoke} returns the same bytes for a duplicate. */
    void keepReplies(Function<Object, byte[]> encoder) {
        if (recorder != null && recorder.keepReplies()) {
            replyEncoder = encoder;
        } else if (recorder != null) {
            LOG.warn("a duplicate gets no reply from group {}, because its store has no place for replies; in a database, run the statements of"
                + " JdbcReplies.schema", processor.group());
        }
    }

    /** Calls the listener's method. The result for a duplicate is a {@link Duplicate}. */
    @Nullable Object invoke(Supplier<@Nullable Object> listener) {
        OnceCall call = current.get();
        try {
            Object result = advised ? listener.get() : record(listener);
            if (call != null && !call.running && recorder != null && !recorder.isCommitPending()) {
                call.processed();
            }
            return call != null && call.duplicate ? new Duplicate(call.reply) : result;
        } catch (FailureResult e) {
            return e.result;
        } catch (Throwable e) {
            processor.setFailureCause(e);
            throw e;
        }
    }

    /** Null if advice would not run on the consumer's thread, or cannot be added. */
    private @Nullable Advised innermostProxy(Method own) {
        Advised innermost = null;
        for (Object proxy = bean; proxy instanceof Advised; proxy = AopProxyUtils.getSingletonTarget(proxy)) {
            innermost = (Advised) proxy;
        }
        Class<?> type = AopProxyUtils.ultimateTargetClass(bean);
        Method specific = AopUtils.getMostSpecificMethod(own, type);
        if (AnnotatedElementUtils.hasAnnotation(specific, Async.class) || AnnotatedElementUtils.hasAnnotation(type, Async.class)) {
            LOG.warn("the listener of group {} has @Async, so @ProcessOnce records each message before its work is done", processor.group());
            return null;
        }
        return innermost == null || innermost.isFrozen() || Modifier.isFinal(specific.getModifiers()) ? null : innermost;
    }

    private static @Nullable Object proceed(MethodInvocation call) {
        try { // a clone, because the transaction may begin again
            return ((ProxyMethodInvocation) call).invocableClone().proceed();
        } catch (Throwable e) {
            throw Reflection.rethrow(e);
        }
    }

    private @Nullable Object record(Supplier<@Nullable Object> listener) {
        OnceCall call = current.get();
        if (recorder == null || call == null || call.running) {
            return listener.get();
        }
        AtomicReference<@Nullable Object> result = new AtomicReference<>();
        call.started = true;
        call.running = true;
        try {
            recorder.record(call, fresh -> {
                Object reply = listener.get();
                if (isFailure.test(reply)) {
                    throw new FailureResult(reply);
                }
                result.set(reply);
                call.reply = replyEncoder == null || reply == null ? null : replyEncoder.apply(reply);
                return 1;
            });
        } catch (Throwable e) {
            call.failure = e;
            throw e;
        } finally {
            call.running = false;
        }
        return result.get();
    }

    /** Rolls back the transaction of a listener that has returned a failure. */
    private static final class FailureResult extends RuntimeException {
        private static final long serialVersionUID = 1;

        private final transient @Nullable Object result;

        FailureResult(@Nullable Object result) {
            super("the listener has returned " + result, null, false, false);
            this.result = result;
        }
    }

    /** Says that the listener was not called. */
    static final class Duplicate {
        /** What the listener returned the first time, if that is stored. */
        final byte @Nullable [] reply;

        Duplicate(byte @Nullable [] reply) {
            this.reply = reply;
        }
    }

    /** Passes the processor's keys to the place where they are recorded. */
    private final class Deferred implements Once {
        private final Recorder store;

        Deferred(Recorder store) {
            this.store = store;
        }

        @Override
        public boolean run(String name, String key, Runnable work) {
            throw new UnsupportedOperationException("a processor calls runBatch");
        }

        @Override
        public int runBatch(List<OnceKey> keys, BatchWork work) {
            OnceCall call = new OnceCall(keys);
            return store.admit(() -> {
                if (!intercepted || keys.size() > 1) {
                    call.started = true;
                    store.record(call, work);
                    return call.processed();
                }
                current.set(call);
                try {
                    work.run(Collections.singletonList(0));
                    return call.processed();
                } finally {
                    current.remove();
                }
            });
        }
    }
}
