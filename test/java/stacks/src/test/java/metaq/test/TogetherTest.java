package metaq.test;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.metaq.spring.ProcessOnce;
import java.util.Arrays;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.junit.jupiter.api.Test;
import org.springframework.context.annotation.Bean;

/** One application with rocketmq-spring, the binder and the gRPC starter. */
class TogetherTest extends StackRig {
    @Test
    void eachListenerProcessesOnceAndABindingKeepsItsNamespace() throws Exception {
        List<String> groups = Arrays.asList("classic", "grpc", "stream");
        topics("orders", "branch%orders");
        groups.forEach(group -> run("group create " + group));
        set("rocketmq.", "name-server=${address}", "producer.group=shop", "producer.endpoints=${address}", "producer.access-key=writer",
            "producer.secret-key=${writer}", "consumer.access-key=reader", "consumer.secret-key=${reader}");
        set("rocketmq.push-consumer.", "endpoints=${address}", "access-key=reader", "secret-key=${reader}");
        set("spring.cloud.stream.bindings.", "stream-in-0.destination=orders", "stream-in-0.group=stream", "far.destination=orders");
        set("spring.cloud.stream.rocketmq.", "binder.name-server=${address}", "binder.access-key=reader", "binder.secret-key=${reader}",
            "default.consumer.enable-msg-trace=false", "default.producer.enable-msg-trace=false");
        set("spring.cloud.stream.rocketmq.bindings.far.producer.", "namespace=branch", "access-key=writer", "secret-key=${writer}");
        start(OverClassic.class, OverGrpc.class, OverStream.class);
        send("far", "far");
        send("orders", "a", "a");
        await(() -> groups.stream().allMatch(group -> count(group, "processed") == 1 && count(group, "duplicate") == 1));
        assertEquals(groups, CALLS.stream().sorted().collect(Collectors.toList()));
        assertEquals("far,", stored("branch%orders"));
    }

    @ProcessOnce(key = "KEYS")
    @RocketMQMessageListener(topic = "orders", consumerGroup = "classic")
    static class OverClassic implements RocketMQListener<String> {
        @Override
        public void onMessage(String body) {
            CALLS.add("classic");
        }
    }

    @ProcessOnce(key = "KEYS")
    @org.apache.rocketmq.client.annotation.RocketMQMessageListener(topic = "orders", tag = "*", consumerGroup = "grpc", requestTimeout = 30)
    static class OverGrpc implements org.apache.rocketmq.client.core.RocketMQListener {
        @Override
        public ConsumeResult consume(MessageView message) {
            CALLS.add("grpc");
            return ConsumeResult.SUCCESS;
        }
    }

    static class OverStream {
        @Bean
        @ProcessOnce(key = "KEYS")
        Consumer<String> stream() {
            return body -> CALLS.add("stream");
        }
    }
}
