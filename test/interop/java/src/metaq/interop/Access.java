package metaq.interop;

import java.io.PrintStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.RequestCallback;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.client.utils.MessageUtil;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;

/** Prints the outcome of each operation with each kind of credentials. See test/interop/README.md. */
public final class Access {
    static final List<String> KINDS = List.of("right", "wrong", "missing", "foreign");
    /** System.err is redirected while a command of mqadmin runs. */
    static final PrintStream ERRORS = System.err;

    private static final int NO_PERMISSION = 16;
    private static final Pattern CODE = Pattern.compile("CODE: (\\d+)");
    private static final Duration LIMIT = Duration.ofSeconds(45);

    final Rig rig = new Rig(Settings.fromEnvironment(), "access");
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final Map<String, List<Future<String>>> rows = new TreeMap<>();
    /** The bodies that an administrator has read from the output topic and the trace topic. */
    private final Set<String> stored = ConcurrentHashMap.newKeySet();
    private final Map<String, Signer> signers = new ConcurrentHashMap<>();
    private final Attempt root = new Attempt("root", "root", new CompletableFuture<>());
    private DefaultMQProducer rootProducer;

    private Access() {}

    interface Operation {
        String run(Attempt attempt) throws Exception;
    }

    /** Signs requests with one kind of credentials, and records their codes. All clients of a kind share its connections. */
    static final class Signer implements RPCHook {
        final Set<Integer> answered = ConcurrentHashMap.newKeySet();
        final Set<Integer> refused = new ConcurrentSkipListSet<>();
        private final RPCHook hook;

        Signer(String kind) {
            hook = switch (kind) {
                case "root" -> Login.hook("root", "root-secret-1");
                case "right" -> Login.hook("shop", "shop-secret-1");
                case "wrong" -> Login.hook("shop", "wrong-secret-1");
                case "foreign" -> Login.hook("other", "other-secret-1");
                default -> null;
            };
        }

        @Override
        public void doBeforeRequest(String address, RemotingCommand request) {
            if (hook != null) {
                hook.doBeforeRequest(address, request);
            }
        }

        @Override
        public void doAfterResponse(String address, RemotingCommand request, RemotingCommand response) {
            if (response != null && response.getCode() == NO_PERMISSION) {
                refused.add(request.getCode());
            }
            answered.add(request.getCode());
        }
    }

    /** One operation with one kind of credentials. */
    final class Attempt {
        final String kind;
        final String name;
        final Signer signer;
        private final CompletableFuture<String> right;

        Attempt(String operation, String kind, CompletableFuture<String> right) {
            this.kind = kind;
            this.name = Version.LABEL + "-" + operation + "-" + kind;
            this.signer = signers.computeIfAbsent(kind, Signer::new);
            this.right = right;
        }

        /** Waits for an effect. Credentials that should have none wait until the right ones have finished. */
        String await(Callable<Boolean> effect) throws Exception {
            try {
                rig.until(LIMIT, name, () -> effect.call() || right.isDone());
            } catch (Check.Failed late) {
                ERRORS.println(late.getMessage());
            }
            return effect.call() ? "ok" : "nothing";
        }

        void tune(ClientConfig client) {
            rig.tune(client);
            client.setInstanceName(Version.LABEL + "-" + kind); // a reply finds its requester by this name, and both versions run at once
            client.setMqClientApiTimeout((int) LIMIT.toMillis());
        }

        private String outcome(Operation operation) {
            try {
                return operation.run(this);
            } catch (Exception e) {
                StringWriter trace = new StringWriter();
                e.printStackTrace(new PrintWriter(trace));
                ERRORS.println(name + ": " + trace);
                return code(trace.toString());
            }
        }
    }

    /** The response code in the text of an exception. */
    static String code(String failure) {
        Matcher code = CODE.matcher(failure);
        return code.find() ? code.group(1) : "error";
    }

    public static void main(String[] args) {
        int code = 0;
        try {
            new Access().run();
        } catch (Exception e) {
            e.printStackTrace();
            code = 1;
        }
        Runtime.getRuntime().halt(code); // clients leave threads behind
    }

    private void run() throws Exception {
        rootProducer = producer(root);
        rig.until(Rig.SOON, "a route", () -> !rootProducer.fetchPublishMessageQueues(topic("in")).isEmpty());
        for (String topic : List.of(topic("out"), "RMQ_SYS_TRACE_TOPIC")) {
            push(root, Version.LABEL + "-reader-" + topic, topic, c -> c.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
                messages.forEach(m -> stored.add(new String(m.getBody(), StandardCharsets.UTF_8)));
                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            }));
        }
        MessageQueue input = rootProducer.send(message("in", "input")).getMessageQueue();
        add("send", a -> {
            producer(a).send(message("out", a.name));
            return isStored(a);
        });
        add("batch", a -> {
            producer(a).send(List.of(message("out", "first"), message("out", a.name)));
            return isStored(a);
        });
        add("oneway", a -> {
            producer(a).sendOneway(message("out", a.name));
            return isStored(a);
        });
        add("transaction", a -> transaction(a, LocalTransactionState.COMMIT_MESSAGE));
        add("check", a -> transaction(a, LocalTransactionState.UNKNOW));
        add("trace", this::trace);
        add("pull", a -> puller(a).pull(input, "*", 0, 1).getMsgFoundList().size() == 1 ? "ok" : "nothing");
        add("offsets", a -> puller(a).maxOffset(input) == 1 ? "ok" : "nothing");
        add("orderly", this::orderly);
        add("retry", a -> retry(a, c -> {}));
        add("dead", this::deadLetter);
        add("request", this::request);
        Version.register(this);
        StringBuilder table = new StringBuilder(Version.administer(this));
        for (var row : rows.entrySet()) {
            table.append(Version.LABEL + "/" + row.getKey());
            for (Future<String> outcome : row.getValue()) {
                table.append(' ').append(outcome.get());
            }
            table.append('\n');
        }
        table.append(Version.LABEL + "/refused-codes " + signers.get("right").refused + "\n");
        System.out.print(table);
        System.out.flush();
    }

    void add(String name, Operation operation) {
        CompletableFuture<String> right = new CompletableFuture<>();
        List<Future<String>> outcomes = new ArrayList<>(List.of(right));
        threads.submit(() -> right.complete(new Attempt(name, "right", right).outcome(operation)));
        for (String kind : KINDS.subList(1, KINDS.size())) {
            outcomes.add(threads.submit(() -> new Attempt(name, kind, right).outcome(operation)));
        }
        rows.put(name, outcomes);
    }

    private static String topic(String role) {
        return Version.LABEL + "-" + role;
    }

    private static Message message(String role, String body) {
        return new Message(topic(role), body.getBytes(StandardCharsets.UTF_8));
    }

    private synchronized <P extends DefaultMQProducer> P start(Attempt a, P producer) throws Exception {
        a.tune(producer);
        producer.setSendMsgTimeout((int) LIMIT.toMillis());
        producer.start();
        return producer;
    }

    private DefaultMQProducer producer(Attempt a) throws Exception {
        return start(a, new DefaultMQProducer(a.name + "-p", a.signer));
    }

    private synchronized DefaultMQPullConsumer puller(Attempt a) throws Exception {
        DefaultMQPullConsumer consumer = new DefaultMQPullConsumer(a.name, a.signer);
        a.tune(consumer);
        consumer.start();
        return consumer;
    }

    private synchronized void push(Attempt a, String group, String topic, Consumer<DefaultMQPushConsumer> with) throws Exception {
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group, a.signer, new AllocateMessageQueueAveragely());
        a.tune(consumer);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setConsumeThreadMin(1);
        consumer.subscribe(topic, "*");
        with.accept(consumer);
        consumer.start();
    }

    private String isStored(Attempt a) throws Exception {
        return a.await(() -> stored.contains(a.name));
    }

    private String transaction(Attempt a, LocalTransactionState first) throws Exception {
        TransactionMQProducer producer = new TransactionMQProducer(a.name, a.signer);
        producer.setTransactionListener(new TransactionListener() {
            @Override
            public LocalTransactionState executeLocalTransaction(Message message, Object arg) {
                return first;
            }

            @Override
            public LocalTransactionState checkLocalTransaction(MessageExt message) {
                return first == LocalTransactionState.UNKNOW ? LocalTransactionState.COMMIT_MESSAGE : LocalTransactionState.UNKNOW;
            }
        });
        start(a, producer).sendMessageInTransaction(message("out", a.name), null);
        return isStored(a);
    }

    private String trace(Attempt a) throws Exception {
        // All tracers of a process share one connection, which signs with the first one's credentials.
        String id = start(a, new DefaultMQProducer(a.name, a.signer, a.kind.equals("right"), null)).send(message("out", a.name)).getMsgId();
        return a.await(() -> stored.stream().anyMatch(trace -> trace.contains(id)));
    }

    private String orderly(Attempt a) throws Exception {
        Inbox inbox = new Inbox();
        push(a, a.name, topic("in"), c -> c.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            inbox.addAll(messages);
            return ConsumeOrderlyStatus.SUCCESS;
        }));
        return a.await(() -> !inbox.all().isEmpty());
    }

    /** Fails the first delivery, and waits for the second. */
    String retry(Attempt a, Consumer<DefaultMQPushConsumer> with) throws Exception {
        Inbox inbox = new Inbox();
        push(a, a.name, topic("in"), with.andThen(c -> c.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            inbox.addAll(messages);
            return messages.get(0).getReconsumeTimes() == 0 ? ConsumeConcurrentlyStatus.RECONSUME_LATER : ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        })));
        return a.await(() -> inbox.all().size() >= (a.kind.equals("right") ? 2 : 1));
    }

    /** Gives the message up, and reads the dead letter with the same credentials. */
    private String deadLetter(Attempt a) throws Exception {
        Inbox inbox = new Inbox();
        push(a, a.name, topic("in"), c -> c.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            inbox.addAll(messages);
            context.setDelayLevelWhenNextConsume(-1);
            return ConsumeConcurrentlyStatus.RECONSUME_LATER;
        }));
        String delivered = a.await(() -> !inbox.all().isEmpty());
        if (!delivered.equals("ok")) {
            return delivered;
        }
        MessageQueue queue = new MessageQueue("%DLQ%" + a.name, inbox.all().get(0).message().getBrokerName(), 0);
        rig.until(LIMIT, "a dead letter", () -> rootProducer.maxOffset(queue) == 1);
        return puller(new Attempt("letters", a.kind, a.right)).pull(queue, "*", 0, 1).getMsgFoundList().size() == 1 ? "ok" : "nothing";
    }

    private String request(Attempt a) throws Exception {
        DefaultMQProducer producer = producer(a);
        push(a, a.name, topic("requests"), c -> c.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            try {
                producer.send(MessageUtil.createReplyMessage(messages.get(0), messages.get(0).getBody()));
            } catch (Exception e) {
                ERRORS.println(a.name + " cannot reply: " + e);
            }
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        }));
        if (!a.kind.equals("right")) {
            return requestWithCallback(producer, message("requests", a.name));
        }
        Message reply = producer.request(message("requests", a.name), LIMIT.toMillis());
        return a.name.equals(new String(reply.getBody(), StandardCharsets.UTF_8)) ? "ok" : "nothing";
    }

    /** The blocking form wakes its caller before it has stored the cause of a failure, so the code of a refusal can be lost there. */
    private static String requestWithCallback(DefaultMQProducer producer, Message request) throws Exception {
        CompletableFuture<String> outcome = new CompletableFuture<>();
        producer.request(request, new RequestCallback() {
            @Override
            public void onSuccess(Message reply) {
                outcome.complete("ok");
            }

            @Override
            public void onException(Throwable cause) {
                outcome.completeExceptionally(cause);
            }
        }, LIMIT.toMillis());
        return outcome.get();
    }
}
