import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.function.Predicate;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.PushConsumer;
import org.apache.rocketmq.client.apis.message.MessageBuilder;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.java.impl.producer.SendReceiptImpl;

/** The clients of gRPC. */
final class Grpc {
    private static final int THREADS = 4;
    private static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();

    private Grpc() {}

    private static ClientConfiguration configure(Line command) {
        return ClientConfiguration.newBuilder().setEndpoints(command.servers).enableSsl(false)
                .setCredentialProvider(new StaticSessionCredentialsProvider(command.user, command.secret)).build();
    }

    static Client producer(Line command) throws ClientException {
        Producer producer = PROVIDER.newProducerBuilder().setClientConfiguration(configure(command)).setTopics(command.topic).setMaxAttempts(1).build();
        return new Client() {
            @Override
            public void send(Line line, Line answer) throws ClientException {
                MessageBuilder message = PROVIDER.newMessageBuilder().setTopic(line.topic).setTag(line.tag).setBody(line.body.getBytes(StandardCharsets.UTF_8));
                if (line.key != null) {
                    message.setMessageGroup(line.key);
                }
                answer.spooled = ((SendReceiptImpl) producer.send(message.build())).getOffset() < 0;
            }

            @Override
            public void stop() throws Exception {
                producer.close();
            }
        };
    }

    static Client consumer(Line command, Predicate<Line> handler) throws ClientException {
        PushConsumer consumer = PROVIDER.newPushConsumerBuilder().setClientConfiguration(configure(command)).setConsumerGroup(command.group)
                .setSubscriptionExpressions(Map.of(command.topic, FilterExpression.SUB_ALL)).setConsumptionThreadCount(THREADS)
                .setMessageListener(view -> {
                    Line delivery = new Line();
                    delivery.body = StandardCharsets.UTF_8.decode(view.getBody()).toString();
                    delivery.attempt = view.getDeliveryAttempt();
                    return handler.test(delivery) ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE;
                }).build();
        return consumer::close;
    }
}
