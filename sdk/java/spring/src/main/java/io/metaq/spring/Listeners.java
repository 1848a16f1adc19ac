package io.metaq.spring;

import io.metaq.Once;
import io.metaq.Processor;
import io.metaq.Sender;
import io.metaq.bodies.BodyStore;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.annotation.Bean;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.core.env.Environment;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** The application's listeners, of any client. It stops the start if a {@link ProcessOnce} would be ignored. */
final class Listeners implements SmartInitializingSingleton {
    private final ConfigurableListableBeanFactory beans;
    private final Map<String, List<Processor>> groups = new HashMap<>();
    private final Map<String, Set<String>> topics = new ConcurrentHashMap<>(); // by the name of the records
    private final List<BiConsumer<String, List<Processor>>> observers = new ArrayList<>();
    private final Map<Object, String> beanNames = Collections.synchronizedMap(new IdentityHashMap<>());
    private final Set<String> bound = ConcurrentHashMap.newKeySet();

    Listeners(ConfigurableListableBeanFactory beans) {
        this.beans = beans;
    }

    /** Notes the name of a listener that may be bound while it is still being created. */
    void name(Object bean, String name) {
        beanNames.put(Reflection.target(bean), name);
    }

    /**
     * Prepares what goes around a listener.
     *
     * @param method of the listener's interface, or null if the client calls other code
     * @param reports tells the server of failures; null stands for the bean Sender
     * @param settings changes the processor
     */
    ListenerBinding bind(Object bean, @Nullable Method method, String group, String topic, @Nullable Sender reports, Consumer<Processor.Builder> settings) {
        Processor.Builder processor = Processor.builder(group).bodies(beans.getBeanProvider(BodyStore.class).getIfAvailable());
        if (beans.getBean(MetaQProperties.class).isReportFailures()) {
            processor.reportWith(reports != null ? reports : beans.getBeanProvider(Sender.class).getIfUnique());
        }
        String beanName = beanNames.get(Reflection.target(bean));
        Class<?> type = AopProxyUtils.ultimateTargetClass(bean);
        ProcessOnce annotation = beanName == null ? null : beans.findAnnotationOnBean(beanName, ProcessOnce.class);
        annotation = annotation != null ? annotation : AnnotationUtils.findAnnotation(type, ProcessOnce.class);
        Recorder recorder = null;
        if (annotation != null) {
            recorder = recorder(annotation, bean, method, group);
            String name = resolve(annotation.name());
            if (!name.isEmpty()) {
                processor.onceName(name);
            }
            Set<String> read = topics.computeIfAbsent(name.isEmpty() ? group : name, key -> ConcurrentHashMap.newKeySet());
            read.addAll(Arrays.asList(topic.split(",")));
            String key = resolve(annotation.key());
            processor.keyProperty(key.isEmpty() ? null : key).scopeIdsByTopic(() -> read.size() > 1);
            bound.add(beanName != null ? beanName : type.getName());
        }
        settings.accept(processor);
        ListenerBinding binding = new ListenerBinding(processor, recorder, bean, method);
        add(binding.processor());
        return binding;
    }

    private String resolve(String text) {
        return beans.getBean(Environment.class).resolveRequiredPlaceholders(text);
    }

    private Recorder recorder(ProcessOnce annotation, Object bean, @Nullable Method method, String group) {
        String listener = AopProxyUtils.ultimateTargetClass(bean).getName();
        Once once = beans.getBeanProvider(Once.class).getIfAvailable();
        if (once == null) {
            throw new IllegalStateException(listener + " has @ProcessOnce, which needs a store: add spring-boot-starter-jdbc and one data source (or name"
                + " several in metaq.data-sources), or spring-boot-starter-data-redis and metaq.once.store=redis");
        }
        Recorder.Factory factory = beans.getBeanProvider(Recorder.Factory.class).getIfAvailable();
        Recorder recorder = factory == null ? null : factory.create(once, annotation, bean, method, group);
        if (recorder == null && !annotation.transactionManager().isEmpty()) {
            throw new IllegalStateException(listener + " names a transaction manager in @ProcessOnce, which needs metaq.once.store=jdbc");
        }
        return recorder != null ? recorder : new PlainRecorder(once, beans.getBeanProvider(PlainRecorder.Replies.class).getIfAvailable());
    }

    @Override
    public void afterSingletonsInstantiated() {
        for (String name : beans.getBeanNamesForAnnotation(ProcessOnce.class)) {
            Class<?> type = beans.getType(name, false);
            if (!bound.contains(name) && (type == null || !bound.contains(ClassUtils.getUserClass(type).getName()))
                && beans.getBeanProvider(Stack.class).stream().noneMatch(stack -> stack.wraps(name))) {
                throw new IllegalStateException("the bean " + name + " has @ProcessOnce, but the starter does not wrap it, so it would process duplicates:"
                    + " put the annotation on a class with @RocketMQMessageListener, or on a function of Spring Cloud Stream's RocketMQ binder");
            }
        }
        for (String name : beans.getBeanNamesForType(Object.class, true, false)) {
            Class<?> type = beans.getType(name, false);
            if (type != null && !type.getName().startsWith("org.springframework.")) {
                refuseOnMethods(ClassUtils.getUserClass(type));
            }
        }
    }

    private static void refuseOnMethods(Class<?> type) {
        Method[] methods;
        try {
            methods = ReflectionUtils.getAllDeclaredMethods(type);
        } catch (IllegalStateException e) { // a signature names an optional class that is missing
            return;
        }
        for (Method method : methods) {
            if (method.isAnnotationPresent(ProcessOnce.class) && !AnnotatedElementUtils.hasAnnotation(method, Bean.class)) {
                throw new IllegalStateException(method + " has @ProcessOnce, which would be ignored there: put it on the listener's class or @Bean method");
            }
        }
    }

    private synchronized void add(Processor processor) {
        List<Processor> group = groups.computeIfAbsent(processor.group(), name -> new CopyOnWriteArrayList<>());
        group.add(processor);
        if (group.size() == 1) {
            observers.forEach(observer -> observer.accept(processor.group(), group));
        }
    }

    /** Calls an observer once for each group, also for those that come later. */
    synchronized void forEachGroup(BiConsumer<String, List<Processor>> observer) {
        observers.add(observer);
        groups.forEach(observer);
    }

    /** A framework whose listeners the starter wraps. */
    interface Stack {
        /** Whether a bean is wrapped whenever it gets a consumer. Its consumer may come later, or be switched off. */
        boolean wraps(String beanName);
    }
}
