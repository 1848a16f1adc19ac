package metaq.matrix;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.ThrowableProxy;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import metaq.matrix.Listener.Kind;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyContext;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyContext;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListener;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.consumer.store.OffsetStore;
import org.apache.rocketmq.client.consumer.store.ReadOffsetType;
import org.apache.rocketmq.client.hook.SendMessageContext;
import org.apache.rocketmq.client.hook.SendMessageHook;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.RequestCallback;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageAccessor;
import org.apache.rocketmq.common.message.MessageClientExt;
import org.apache.rocketmq.common.message.MessageClientIDSetter;
import org.apache.rocketmq.common.message.MessageConst;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.apache.rocketmq.spring.support.DefaultRocketMQListenerContainer;
import org.springframework.core.task.support.ExecutorServiceAdapter;

/** Brings messages to an application's listeners: through the server, or by calling the listener that is registered with the client. */
final class Deliveries implements SendMessageHook {
    private final App app;
    private final Map<String, DefaultMQPushConsumer> consumers = new HashMap<>();
    private final DefaultMQProducer producer;
    private final MessageQueue queue;
    private final AtomicInteger liveReplies = new AtomicInteger();
    private long published;

    Deliveries(App app) {
        this.app = app;
        app.context.getBeansOfType(DefaultRocketMQListenerContainer.class).values()
            .forEach(container -> consumers.put(container.getSelectorExpression(), container.getConsumer()));
        producer = app.context.getBean(RocketMQTemplate.class).getProducer();
        queue = assertDoesNotThrow(() -> producer.fetchPublishMessageQueues("idle").get(0));
        // A reply passes the hook on the listener's thread, so a missing one is known when the listener returns.
        DefaultMQProducer replies = consumers.values().iterator().next().getDefaultMQPushConsumerImpl().getmQClientFactory().getDefaultMQProducer();
        replies.setAsyncSenderExecutor(new ExecutorServiceAdapter(Runnable::run));
        replies.getDefaultMQProducerImpl().registerSendMessageHook(this);
    }

    static String newId() {
        return MessageClientIDSetter.createUniqID();
    }

    private static <T extends Message> T fill(T message, String topic, Listener listener, String id, Trace trace) {
        message.setTopic(topic);
        message.setTags(listener.name());
        message.setBody(Integer.toString(trace.id).getBytes(StandardCharsets.UTF_8));
        MessageAccessor.putProperty(message, MessageConst.PROPERTY_UNIQ_CLIENT_MESSAGE_ID_KEYIDX, id);
        return message;
    }

    /** Sends a message for each trace, all with one ID, and waits until the consumer has finished them. */
    void throughServer(Listener listener, List<Trace> traces) throws Exception {
        String id = newId();
        for (Trace trace : traces) {
            Message message = fill(new Message(), app.name, listener, id, trace);
            if (listener.kind() == Kind.REPLY) {
                producer.request(message, new RequestCallback() {
                    @Override
                    public void onSuccess(Message reply) {
                        if (reply != null) { // the client also reports that the request is stored
                            trace.replies.add(new String(reply.getBody(), StandardCharsets.UTF_8));
                        }
                    }

                    @Override
                    public void onException(Throwable error) {
                        trace.replies.add(error.toString());
                    }
                }, App.PATIENCE_MILLIS);
            } else {
                producer.send(message);
            }
        }
        published += traces.size();
        OffsetStore offsets = consumers.get(listener.name()).getDefaultMQPushConsumerImpl().getOffsetStore();
        MessageQueue live = new MessageQueue(app.name, queue.getBrokerName(), 0);
        App.await("the consumer's offset", () -> offsets.readOffset(live, ReadOffsetType.READ_FROM_MEMORY) >= published);
        App.await("the replies that have left", () -> traces.stream().filter(trace -> !trace.replies.isEmpty()).count() >= liveReplies.get());
        liveReplies.set(0);
    }

    /** Delivers one batch on this thread, as the client does. */
    void directly(Listener listener, List<String> ids, List<Trace> traces) {
        List<MessageExt> messages = new ArrayList<>();
        for (int i = 0; i < ids.size(); i++) {
            MessageExt message = fill(new MessageClientExt(), queue.getTopic(), listener, ids.get(i), traces.get(i));
            message.setBrokerName(queue.getBrokerName());
            if (listener.kind() == Kind.REPLY) {
                MessageAccessor.putProperty(message, MessageConst.PROPERTY_CLUSTER, "DefaultCluster");
                MessageAccessor.putProperty(message, MessageConst.PROPERTY_CORRELATION_ID, Integer.toString(traces.get(i).id));
                MessageAccessor.putProperty(message, MessageConst.PROPERTY_MESSAGE_REPLY_TO_CLIENT, producer.buildMQClientId());
                MessageAccessor.putProperty(message, MessageConst.PROPERTY_MESSAGE_TTL, Integer.toString(App.PATIENCE_MILLIS));
            }
            messages.add(message);
        }
        for (ILoggingEvent event : Log.during(() -> consume(consumers.get(listener.name()).getMessageListener(), List.copyOf(messages), traces))) {
            if (event.getThrowableProxy() instanceof ThrowableProxy logged && event.getLoggerName().matches("(io.metaq|org.apache.rocketmq).*")
                && ids.stream().anyMatch(event.getFormattedMessage()::contains)) {
                traces.get(0).failure = logged.getThrowable();
            }
        }
    }

    private void consume(MessageListener listener, List<MessageExt> messages, List<Trace> traces) {
        ConsumeOrderlyContext ordered = new ConsumeOrderlyContext(queue);
        ConsumeConcurrentlyContext concurrent = new ConsumeConcurrentlyContext(queue);
        boolean success = false;
        try {
            success = listener instanceof MessageListenerOrderly orderly ? orderly.consumeMessage(messages, ordered) == ConsumeOrderlyStatus.SUCCESS
                : ((MessageListenerConcurrently) listener).consumeMessage(messages, concurrent) == ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        } catch (Throwable e) {
            traces.get(0).failure = e;
            traces.get(0).escaped = true;
        }
        for (int i = 0; i < traces.size(); i++) {
            traces.get(i).acknowledged = success && i <= concurrent.getAckIndex();
            traces.get(i).pause = Math.max(ordered.getSuspendCurrentQueueTimeMillis(), concurrent.getDelayLevelWhenNextConsume());
        }
    }

    @Override
    public String hookName() {
        return "replies";
    }

    @Override
    public void sendMessageBefore(SendMessageContext context) {
        Trace trace = app.trace(context.getMessage().getProperty(MessageConst.PROPERTY_CORRELATION_ID));
        if (trace == null) {
            liveReplies.incrementAndGet();
            return;
        }
        trace.replies.add(new String(context.getMessage().getBody(), StandardCharsets.UTF_8));
        trace.rowsAtReply = app.schemas.values().stream()
            .mapToInt(schema -> schema.observer.queryForObject("SELECT COUNT(*) FROM effect WHERE trace = ?", Integer.class, trace.id)).sum();
    }

    @Override
    public void sendMessageAfter(SendMessageContext context) {
    }
}
