package metaq.streaming;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.stream.Collectors;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;

/** Prints messages as OrderlyConsumer does, with RocketMQ's gRPC client. Arguments: the server's gRPC address, the group and the topics. */
public final class GrpcConsumer {
    private GrpcConsumer() {
    }

    public static void main(String[] args) throws ClientException, InterruptedException {
        ClientServiceProvider.loadService().newPushConsumerBuilder()
            .setClientConfiguration(ClientConfiguration.newBuilder().setEndpoints(args[0]).enableSsl(false).build())
            .setConsumerGroup(args[1])
            .setSubscriptionExpressions(Arrays.stream(args).skip(2).collect(Collectors.toMap(topic -> topic, topic -> FilterExpression.SUB_ALL)))
            .setMessageListener(m -> {
                System.out.println("message: " + m.getTopic() + "\t" + String.join(" ", m.getKeys()) + "\t" + StandardCharsets.UTF_8.decode(m.getBody()));
                return ConsumeResult.SUCCESS;
            })
            .build();
        Thread.currentThread().join();
    }
}
