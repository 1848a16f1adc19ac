package metaq.matrix;

import io.metaq.spring.ProcessOnce;
import java.lang.annotation.Annotation;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueByConfig;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.spring.annotation.ConsumeMode;
import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.apache.rocketmq.spring.core.RocketMQPushConsumerLifecycleListener;
import org.apache.rocketmq.spring.core.RocketMQReplyListener;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.core.annotation.MergedAnnotation;

/** A listener of the application. The body of a message is the ID of the trace whose work the listener runs. */
record Listener(Kind kind, Attribute attribute, Use use) {
    private static final Map<Listener, Class<?>> CLASSES = new ConcurrentHashMap<>();

    enum Kind { PLAIN, ORDERED, BATCH, REPLY }

    enum Use {
        COMMON,
        /** Calls a service with an isolation of its own, which the library may remember for the listener. */
        ISOLATED,
        /** Has no ProcessOnce. */
        UNANNOTATED,
        /** An aspect chooses the second tenant. */
        ASPECT,
        /** Gets its messages from the server. */
        LIVE
    }

    String name() {
        return kind + "-" + attribute + "-" + use;
    }

    Class<?> type() {
        return CLASSES.computeIfAbsent(this, Listener::generate);
    }

    private Class<?> generate() {
        List<Annotation> annotations = new ArrayList<>();
        annotations.add(MergedAnnotation.of(RocketMQMessageListener.class, Map.of(
            "topic", use == Use.LIVE ? "${app.name}" : "idle",
            "consumerGroup", (use == Use.LIVE ? "${app.name}-" : "${app.side}-") + name(),
            "selectorExpression", name(),
            "consumeMode", kind == Kind.ORDERED ? ConsumeMode.ORDERLY : ConsumeMode.CONCURRENTLY,
            "delayLevelWhenNextConsume", 2,
            "suspendCurrentQueueTimeMillis", 20,
            "replyTimeout", App.PATIENCE_MILLIS,
            "awaitTerminationMillisWhenShutdown", 0)).synthesize());
        if (use != Use.UNANNOTATED) {
            annotations.add(MergedAnnotation.of(ProcessOnce.class).synthesize());
        }
        if (use == Use.ASPECT) {
            annotations.add(MergedAnnotation.of(Tenants.Second.class).synthesize());
        }
        return attribute.subclass(kind == Kind.REPLY ? Replying.class : kind == Kind.BATCH ? Batch.class : Plain.class, "onMessage", annotations);
    }

    /** All consumers of an application share one client, because each client starts many threads. */
    public static class Base implements RocketMQPushConsumerLifecycleListener {
        @Autowired
        App app;

        @Override
        public void prepareStart(DefaultMQPushConsumer consumer) {
            consumer.setInstanceName(app.name);
            consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
            if (!consumer.getConsumerGroup().endsWith(Use.LIVE.name())) { // each assigned queue would cost a heartbeat of all consumers
                AllocateMessageQueueByConfig none = new AllocateMessageQueueByConfig();
                none.setMessageQueueList(List.of());
                consumer.setAllocateMessageQueueStrategy(none);
            }
        }
    }

    /** Also serves as the ordered listener. */
    public static class Plain extends Base implements RocketMQListener<String> {
        @Override
        public void onMessage(String trace) {
            app.trace(trace).work.run();
        }
    }

    /** Each delivery has another reply, so a stored reply can be told from a new one. */
    public static class Replying extends Base implements RocketMQReplyListener<String, String> {
        @Override
        public String onMessage(String trace) {
            app.trace(trace).work.run();
            return "reply " + trace;
        }
    }

    /** Stops before a message without work, and acknowledges the messages before that one. */
    public static class Batch extends Plain {
        @Override
        public void prepareStart(DefaultMQPushConsumer consumer) {
            super.prepareStart(consumer);
            consumer.setConsumeMessageBatchMaxSize(32);
            consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
                context.setDelayLevelWhenNextConsume(2);
                for (int i = 0; i < messages.size(); i++) {
                    Trace trace = app.trace(new String(messages.get(i).getBody(), StandardCharsets.UTF_8));
                    if (trace.work == null) {
                        context.setAckIndex(i - 1);
                        break;
                    }
                    trace.batchSize = messages.size();
                    trace.work.run();
                }
                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            });
        }
    }
}
