package io.metaq.classic;

import io.metaq.InvalidMessageException;
import io.metaq.MetaQException;
import io.metaq.OutgoingMessage;
import io.metaq.Sender;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageAccessor;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.remoting.exception.RemotingException;
import org.jspecify.annotations.Nullable;

/** Sends with a started producer of the classic client. */
final class ClassicSender implements Sender {
    private static final int MESSAGE_ILLEGAL = 13;

    private final DefaultMQProducer producer;

    ClassicSender(DefaultMQProducer producer) {
        this.producer = Objects.requireNonNull(producer, "producer");
    }

    @Override
    public CompletableFuture<Void> send(OutgoingMessage outgoing) {
        Message message = new Message(outgoing.topic(), outgoing.tag(), String.join(" ", outgoing.keys()), outgoing.flag(), outgoing.body(), true);
        outgoing.properties().forEach((name, value) -> MessageAccessor.putProperty(message, name, value));
        MessageAccessor.putProperty(message, "UNIQ_KEY", outgoing.id());
        if (outgoing.orderKey() != null) {
            MessageAccessor.putProperty(message, "__SHARDINGKEY", outgoing.orderKey());
        }
        if (outgoing.delayLevel() > 0) {
            message.setDelayTimeLevel(outgoing.delayLevel());
        } else if (outgoing.deliverAt() > System.currentTimeMillis()) {
            MessageAccessor.putProperty(message, "TIMER_DELIVER_MS", Long.toString(outgoing.deliverAt()));
        }
        Answer answer = new Answer();
        try {
            producer.send(message, (queues, same, argument) -> queues.get(outgoing.queueAmong(queues.size())), null, answer);
        } catch (MQClientException | RemotingException | InterruptedException e) {
            answer.onThrown(e);
        }
        return answer.result;
    }

    @Override
    public CompletableFuture<Void> report(String retryTopic, @Nullable String shard, Map<String, String> properties) {
        Message message = new Message(retryTopic, new byte[1]);
        properties.forEach((name, value) -> MessageAccessor.putProperty(message, name, value));
        Answer answer = new Answer();
        try {
            if (shard == null) {
                throw new MQClientException("the listener is of the gRPC client: report with Grpc.sender", null);
            }
            answer.onSuccess(producer.send(message, new MessageQueue(retryTopic, shard, 0)));
        } catch (MQClientException | MQBrokerException | RemotingException | InterruptedException e) {
            answer.onThrown(e);
        }
        return answer.result;
    }

    private static final class Answer implements SendCallback {
        private final CompletableFuture<Void> result = new CompletableFuture<>();

        @Override
        public void onSuccess(SendResult sent) {
            // The second status is the answer of an available topic, whose node has the message on its disk.
            if (sent.getSendStatus() == SendStatus.SEND_OK || sent.getSendStatus() == SendStatus.SLAVE_NOT_AVAILABLE) {
                result.complete(null);
            } else {
                result.completeExceptionally(new MetaQException("the server has not made the message durable: " + sent.getSendStatus()));
            }
        }

        @Override
        public void onException(Throwable e) {
            Throwable root = e; // the client's own text is often "unknown reason"
            for (Throwable t = e; t != null; t = t.getCause()) {
                root = t;
                if (t instanceof MQBrokerException && ((MQBrokerException) t).getResponseCode() == MESSAGE_ILLEGAL
                    || t instanceof MQClientException && ((MQClientException) t).getResponseCode() == MESSAGE_ILLEGAL) {
                    result.completeExceptionally(new InvalidMessageException(t.getMessage(), t));
                    return;
                }
            }
            result.completeExceptionally(new MetaQException("the server has not taken the message: " + root, e));
        }

        void onThrown(Exception e) {
            if (e instanceof InterruptedException) {
                Thread.currentThread().interrupt();
            }
            onException(e);
        }
    }
}
