package metaq.test;

import io.metaq.Processor;
import io.metaq.Sender;
import io.metaq.classic.Classic;
import io.metaq.grpc.Grpc;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.Deque;
import java.util.Map;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.MessageListener;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;

/** An official client, as an application sets it up. */
abstract class Client implements AutoCloseable {
    final String address;
    final Deque<AutoCloseable> open = new ArrayDeque<>();

    Client(String address) {
        this.address = address;
    }

    static Client of(String kind, String address) {
        return "grpc".equals(kind) ? new OverGrpc(address) : new OverClassic(address);
    }

    abstract Sender sender() throws Exception;

    /** Starts a push consumer. The listener gets the body and the properties, and tells whether it has succeeded. */
    abstract void listen(Processor processor, String topic, int retries, Listener listener) throws Exception;

    @Override
    public void close() {
        while (!open.isEmpty()) {
            try {
                open.pop().close();
            } catch (Exception e) {
                throw new IllegalStateException(e);
            }
        }
    }

    interface Listener {
        boolean accept(byte[] body, Map<String, String> properties);
    }

    static final class OverClassic extends Client {
        OverClassic(String address) {
            super(address);
        }

        DefaultMQProducer producer() throws MQClientException {
            DefaultMQProducer producer = new DefaultMQProducer("shop");
            producer.setNamesrvAddr(address);
            producer.setPollNameServerInterval(1000);
            producer.setSendMsgTimeout(10_000);
            producer.start();
            open.push(producer::shutdown);
            return producer;
        }

        @Override
        Sender sender() throws MQClientException {
            return Classic.sender(producer());
        }

        DefaultMQPushConsumer consumer(String group, String topic, int retries) throws MQClientException {
            DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group);
            consumer.setNamesrvAddr(address);
            consumer.setPollNameServerInterval(1000);
            consumer.setMqClientApiTimeout(60_000); // start() throws if a route takes longer; the default is 3 s
            consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
            consumer.setMaxReconsumeTimes(retries);
            consumer.subscribe(topic, "*");
            open.push(consumer::shutdown);
            return consumer;
        }

        @Override
        void listen(Processor processor, String topic, int retries, Listener listener) throws MQClientException {
            DefaultMQPushConsumer consumer = consumer(processor.group(), topic, retries);
            consumer.registerMessageListener(Classic.listener(processor, (one, context) -> listener.accept(one.get(0).getBody(), one.get(0).getProperties())
                ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS : ConsumeConcurrentlyStatus.RECONSUME_LATER));
            consumer.start();
        }
    }

    static final class OverGrpc extends Client {
        final ClientServiceProvider provider = ClientServiceProvider.loadService();

        OverGrpc(String address) {
            super(address);
        }

        ClientConfiguration configuration() {
            return ClientConfiguration.newBuilder().setEndpoints(address).enableSsl(false).setRequestTimeout(Duration.ofSeconds(10)).build();
        }

        @Override
        Sender sender() throws ClientException {
            Producer producer = provider.newProducerBuilder().setClientConfiguration(configuration()).build();
            open.push(producer);
            return Grpc.sender(producer);
        }

        /** The group on the server has the number of retries. */
        @Override
        void listen(Processor processor, String topic, int retries, Listener listener) throws ClientException {
            MessageListener plain = message -> {
                byte[] body = new byte[message.getBody().remaining()];
                message.getBody().get(body);
                return listener.accept(body, message.getProperties()) ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE;
            };
            open.push(provider.newPushConsumerBuilder().setClientConfiguration(configuration()).setConsumerGroup(processor.group())
                .setSubscriptionExpressions(Collections.singletonMap(topic, new FilterExpression("*"))).setMessageListener(Grpc.listener(processor, plain))
                .build());
        }
    }
}
