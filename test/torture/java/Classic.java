import java.nio.charset.StandardCharsets;
import java.util.function.Predicate;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListener;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageAccessor;
import org.apache.rocketmq.common.message.MessageConst;
import org.apache.rocketmq.common.message.MessageExt;

/** The clients of the classic protocol. */
final class Classic {
    private static final int THREADS = 4;
    private static final int MAX_RETRIES = 4;

    private Classic() {}

    private static AclClientRPCHook login(Line command) {
        return new AclClientRPCHook(new SessionCredentials(command.user, command.secret));
    }

    static Client producer(Line command) throws MQClientException {
        DefaultMQProducer producer = new DefaultMQProducer(command.topic, login(command));
        producer.setNamesrvAddr(command.servers);
        producer.setInstanceName(command.client);
        producer.setRetryTimesWhenSendFailed(0); // so that each attempt is in the history
        producer.start();
        return new Client() {
            @Override
            public void send(Line line, Line answer) throws Exception {
                Message message = new Message(line.topic, line.tag, line.body.getBytes(StandardCharsets.UTF_8));
                MessageAccessor.putProperty(message, MessageConst.PROPERTY_UNIQ_CLIENT_MESSAGE_ID_KEYIDX, line.id);
                if (line.key == null) {
                    describe(producer.send(message), answer);
                } else {
                    MessageAccessor.putProperty(message, MessageConst.PROPERTY_SHARDING_KEY, line.key);
                    describe(producer.send(message, new SelectMessageQueueByHash(), line.key), answer);
                }
            }

            @Override
            public void stop() {
                producer.shutdown();
            }
        };
    }

    private static void describe(SendResult result, Line answer) {
        answer.spooled = result.getSendStatus() == SendStatus.SLAVE_NOT_AVAILABLE;
        if (result.getSendStatus() == SendStatus.SEND_OK) {
            answer.shard = result.getMessageQueue().getBrokerName();
            answer.queue = result.getMessageQueue().getQueueId();
            answer.offset = result.getQueueOffset();
        } else if (!answer.spooled) {
            answer.error = result.toString();
        }
    }

    static Client consumer(Line command, MessageListener listener) throws MQClientException {
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(command.group, login(command));
        consumer.setNamesrvAddr(command.servers);
        consumer.setInstanceName(command.client);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setConsumeThreadMin(THREADS);
        consumer.subscribe(command.topic, "*");
        if (listener instanceof MessageListenerOrderly orderly) {
            consumer.registerMessageListener(orderly);
        } else {
            consumer.setMaxReconsumeTimes(MAX_RETRIES);
            consumer.registerMessageListener((MessageListenerConcurrently) listener);
        }
        consumer.start();
        return consumer::shutdown;
    }

    static MessageListenerConcurrently concurrently(Predicate<Line> handler) {
        return (messages, context) ->
                handler.test(describe(messages.get(0))) ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS : ConsumeConcurrentlyStatus.RECONSUME_LATER;
    }

    static MessageListenerOrderly orderly(Predicate<Line> handler) {
        return (messages, context) ->
                handler.test(describe(messages.get(0))) ? ConsumeOrderlyStatus.SUCCESS : ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT;
    }

    private static Line describe(MessageExt message) {
        Line delivery = new Line();
        delivery.body = new String(message.getBody(), StandardCharsets.UTF_8);
        delivery.attempt = message.getReconsumeTimes() + 1;
        if (message.getProperty(MessageConst.PROPERTY_RETRY_TOPIC) == null) {
            delivery.shard = message.getBrokerName();
            delivery.queue = message.getQueueId();
            delivery.offset = message.getQueueOffset();
        }
        return delivery;
    }
}
