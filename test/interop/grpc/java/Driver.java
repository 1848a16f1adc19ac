import com.google.gson.Gson;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientConfigurationBuilder;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.FilterExpressionType;
import org.apache.rocketmq.client.apis.consumer.LitePushConsumer;
import org.apache.rocketmq.client.apis.consumer.MessageListener;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.MessageBuilder;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.apis.producer.SendReceipt;
import org.apache.rocketmq.client.apis.producer.Transaction;
import org.apache.rocketmq.client.apis.producer.TransactionResolution;

/** The driver of the Java client. ../doc.go describes its commands. */
public final class Driver {
    record Message(String topic, String id, String body, String tag, List<String> keys, Map<String, String> properties,
            String group, Long deliverAt, Integer priority, String lite, int attempt) {}

    record Command(long call, String op, String client, String kind, String endpoints, boolean plain, long timeout, String key,
            String secret, String topic, String group, String filter, boolean sql, Message message, boolean async,
            String transaction, String handle, String id, long invisible, String lite) {}

    private static final Gson GSON = new Gson();
    private static final PrintStream OUT = new PrintStream(System.out, true, StandardCharsets.UTF_8);
    private static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();
    private static final Map<String, Object> CLIENTS = new ConcurrentHashMap<>();
    private static final Map<String, MessageView> RECEIVED = new ConcurrentHashMap<>();
    private static volatile boolean failing;

    private Driver() {}

    public static void main(String[] args) throws IOException {
        ExecutorService pool = Executors.newCachedThreadPool();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            Command command = GSON.fromJson(line, Command.class);
            pool.execute(() -> answer(command));
        }
        Runtime.getRuntime().halt(0);
    }

    private static void answer(Command c) {
        Map<String, Object> answer = new HashMap<>(Map.of("call", c.call));
        try {
            execute(c, answer);
        } catch (Exception e) {
            StringBuilder causes = new StringBuilder();
            for (Throwable cause = e; cause != null; cause = cause.getCause()) {
                causes.append(cause).append("; ");
            }
            answer.put("error", causes.toString());
        }
        OUT.println(GSON.toJson(answer));
    }

    private static void execute(Command c, Map<String, Object> answer) throws Exception {
        Object client = CLIENTS.get(c.client);
        switch (c.op) {
            case "start" -> CLIENTS.put(c.client, start(c));
            case "send" -> {
                SendReceipt receipt = send((Producer) client, c);
                answer.put("id", receipt.getMessageId().toString());
                answer.put("handle", receipt.getRecallHandle());
            }
            case "recall" -> answer.put("id", ((Producer) client).recallMessage(c.topic, c.handle).getMessageId().toString());
            case "receive" -> {
                List<MessageView> views = ((SimpleConsumer) client).receive(16, Duration.ofMillis(c.invisible));
                views.forEach(view -> RECEIVED.put(c.client + view.getMessageId(), view));
                answer.put("messages", views.stream().map(Driver::describe).toList());
            }
            case "ack" -> ((SimpleConsumer) client).ack(RECEIVED.get(c.client + c.id));
            case "change" -> ((SimpleConsumer) client).changeInvisibleDuration(RECEIVED.get(c.client + c.id), Duration.ofMillis(c.invisible));
            case "fail", "mend" -> failing = c.op.equals("fail");
            case "subscribe" -> ((LitePushConsumer) client).subscribeLite(c.lite);
            default -> throw new IllegalArgumentException("unknown command " + c.op);
        }
    }

    private static Object start(Command c) throws ClientException {
        ClientConfigurationBuilder builder = ClientConfiguration.newBuilder().setEndpoints(c.endpoints);
        if (c.plain) {
            builder.enableSsl(false);
        }
        if (c.timeout > 0) {
            builder.setRequestTimeout(Duration.ofMillis(c.timeout));
        }
        if (c.key != null) {
            builder.setCredentialProvider(new StaticSessionCredentialsProvider(c.key, c.secret));
        }
        ClientConfiguration config = builder.build();
        Map<String, FilterExpression> subscriptions =
                Map.of(c.topic, new FilterExpression(c.filter, c.sql ? FilterExpressionType.SQL92 : FilterExpressionType.TAG));
        MessageListener listener = view -> {
            int failures = Integer.parseInt(report(c.client, view).getOrDefault("fail", "0"));
            return failing || view.getDeliveryAttempt() <= failures ? ConsumeResult.FAILURE : ConsumeResult.SUCCESS;
        };
        return switch (c.kind) {
            case "producer" -> PROVIDER.newProducerBuilder().setClientConfiguration(config).setTopics(c.topic)
                    .setTransactionChecker(view -> switch (report(c.client, view).getOrDefault("check", "")) {
                        case "commit" -> TransactionResolution.COMMIT;
                        case "rollback" -> TransactionResolution.ROLLBACK;
                        default -> TransactionResolution.UNKNOWN;
                    }).build();
            case "simple" -> PROVIDER.newSimpleConsumerBuilder().setClientConfiguration(config).setConsumerGroup(c.group)
                    .setSubscriptionExpressions(subscriptions).setAwaitDuration(Duration.ofSeconds(5)).build();
            case "push" -> PROVIDER.newPushConsumerBuilder().setClientConfiguration(config).setConsumerGroup(c.group)
                    .setSubscriptionExpressions(subscriptions).setMessageListener(listener).build();
            case "lite" -> PROVIDER.newLitePushConsumerBuilder().setClientConfiguration(config).setConsumerGroup(c.group)
                    .bindTopic(c.topic).setMessageListener(listener).build();
            default -> throw new IllegalArgumentException("unknown kind " + c.kind);
        };
    }

    private static SendReceipt send(Producer producer, Command c) throws Exception {
        MessageBuilder builder = build(c.message);
        if (c.transaction == null) {
            return c.async ? producer.sendAsync(builder.build()).get() : producer.send(builder.build());
        }
        Transaction transaction = producer.beginTransaction();
        SendReceipt receipt = producer.send(builder.build(), transaction);
        if (c.transaction.equals("commit")) {
            transaction.commit();
        } else if (c.transaction.equals("rollback")) {
            transaction.rollback();
        }
        return receipt;
    }

    private static MessageBuilder build(Message m) {
        MessageBuilder builder = PROVIDER.newMessageBuilder().setTopic(m.topic).setBody(Base64.getDecoder().decode(m.body));
        if (m.tag != null) {
            builder.setTag(m.tag);
        }
        if (m.keys != null) {
            builder.setKeys(m.keys.toArray(String[]::new));
        }
        if (m.properties != null) {
            m.properties.forEach(builder::addProperty);
        }
        if (m.group != null) {
            builder.setMessageGroup(m.group);
        }
        if (m.deliverAt != null) {
            builder.setDeliveryTimestamp(m.deliverAt);
        }
        if (m.priority != null) {
            builder.setPriority(m.priority);
        }
        if (m.lite != null) {
            builder.setLiteTopic(m.lite);
        }
        return builder;
    }

    /** Reports a call of a listener or checker, and returns the message's properties. */
    private static Map<String, String> report(String client, MessageView view) {
        OUT.println(GSON.toJson(Map.of("client", client, "messages", List.of(describe(view)))));
        return view.getProperties();
    }

    private static Message describe(MessageView view) {
        ByteBuffer buffer = view.getBody();
        byte[] body = new byte[buffer.remaining()];
        buffer.get(body);
        return new Message(view.getTopic(), view.getMessageId().toString(), Base64.getEncoder().encodeToString(body),
                view.getTag().orElse(null), List.copyOf(view.getKeys()), view.getProperties(), view.getMessageGroup().orElse(null),
                view.getDeliveryTimestamp().orElse(null), view.getPriority().orElse(null), view.getLiteTopic().orElse(null),
                view.getDeliveryAttempt());
    }
}
