package io.metaq.spring;

import com.alibaba.cloud.stream.binder.rocketmq.integration.inbound.RocketMQInboundChannelAdapter;
import io.metaq.Sender;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Function;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.jspecify.annotations.Nullable;
import org.springframework.cloud.function.context.FunctionCatalog;
import org.springframework.cloud.function.context.catalog.SimpleFunctionRegistry.FunctionInvocationWrapper;
import org.springframework.cloud.stream.binding.BindableProxyFactory;
import org.springframework.context.ApplicationContext;
import org.springframework.messaging.MessageChannel;
import org.springframework.util.ClassUtils;
import org.springframework.util.StringUtils;

/** Finds the function of each input binding of the RocketMQ binder, and wraps the binding's consumers. */
final class StreamListeners implements Listeners.Stack {
    private final ApplicationContext beans;
    private final StreamBindings bindings;
    private final StreamResults results;
    private final Map<List<String>, StreamInput> inputs = new ConcurrentHashMap<>(); // by binding and group
    private final Map<String, Function<String, StreamInput>> annotated = new ConcurrentHashMap<>(); // a rebind may bring another group

    StreamListeners(ApplicationContext beans, StreamBindings bindings, StreamResults results) {
        this.beans = beans;
        this.bindings = bindings;
        this.results = results;
    }

    /** Prepares the bindings of an annotated function now. Later, Spring Cloud Stream would only log an error and try again. */
    @Override
    public boolean wraps(String beanName) {
        boolean found = false;
        for (BindableProxyFactory factory : beans.getBeansOfType(BindableProxyFactory.class).values()) {
            List<String> functions = Arrays.asList(StringUtils.tokenizeToStringArray(definition(factory), "|,"));
            if (functions.contains(beanName)) {
                for (String input : factory.getInputs()) {
                    prepare(beanName, functions, input, factory.getOutputs());
                    found = true;
                }
            }
        }
        return found;
    }

    private static String definition(BindableProxyFactory factory) {
        return Objects.toString(Reflection.call(factory, "getFunctionDefinition"), ""); // the subclass for functions is not public in each release
    }

    private void prepare(String beanName, List<String> functions, String input, Set<String> outputs) {
        String problem = problem(functions, input);
        if (problem != null) {
            throw new IllegalStateException("the bean " + beanName + " has @ProcessOnce, but its binding " + input + " " + problem);
        }
        Object bean = beans.getBean(beanName);
        Method method = bean instanceof Function ? ClassUtils.getMethod(Function.class, "apply", Object.class)
            : bean instanceof Consumer ? ClassUtils.getMethod(Consumer.class, "accept", Object.class) : null;
        beans.getBean(Listeners.class).name(bean, beanName);
        boolean lastStep = outputs.isEmpty() && beanName.equals(functions.get(functions.size() - 1));
        Consumer<Runnable> caller = results.callerFor(outputs);
        annotated.put(input, group -> new StreamInput(input, caller, reports -> {
            ListenerBinding binding = bind(bean, method, input, group, reports);
            if (lastStep) {
                binding.intercept();
            } else { // the record must not commit before the result has been passed on
                binding.interceptOutside();
            }
            return binding;
        }));
        input(input, bindings.all().getGroup(input));
    }

    private @Nullable String problem(List<String> functions, String input) {
        if (!(beans.getBean(input) instanceof MessageChannel)) {
            return "is polled: use a Consumer or a Function that the binder calls";
        }
        if (!bindings.isRocketMQ(input)) {
            return "does not use the RocketMQ binder";
        }
        if (!beans.getBean(StreamBinderHook.class).isInstalled(bindings.binder(input))) {
            return "has a binder that the starter cannot reach: use Spring Cloud Stream's own BinderFactory";
        }
        for (String name : functions) {
            FunctionInvocationWrapper function = beans.getBean(FunctionCatalog.class).lookup(name);
            if (function.isInputTypePublisher() || function.isOutputTypePublisher()
                || String.valueOf(function.getInputType()).startsWith("reactor.util.function.Tuple")) {
                return "has the reactive function " + name + ", whose work ends after the acknowledgement: use a function without Flux and Mono";
            }
        }
        if (functions.stream().filter(name -> beans.containsBean(name) && beans.findAnnotationOnBean(name, ProcessOnce.class) != null).count() > 1) {
            return "has the annotation on several of " + functions + ": keep it on the first";
        }
        return StringUtils.hasText(bindings.all().getGroup(input)) ? null : "has no group: set spring.cloud.stream.bindings." + input + ".group";
    }

    private ListenerBinding bind(Object bean, @Nullable Method method, String input, String group, Sender reports) {
        return beans.getBean(Listeners.class).bind(bean, method, group, bindings.all().getBindingDestination(input), reports, settings -> { });
    }

    /** Wraps a consumer that has not started. */
    void wrap(String input, RocketMQInboundChannelAdapter adapter, DefaultMQPushConsumer consumer) {
        input(input, consumer.getConsumerGroup()).wrap(adapter, consumer);
    }

    private StreamInput input(String name, String group) {
        return inputs.computeIfAbsent(Arrays.asList(name, group), key -> annotated.containsKey(name) ? annotated.get(name).apply(group)
            : new StreamInput(name, Runnable::run, reports -> bind(this, null, name, group, reports)));
    }
}
