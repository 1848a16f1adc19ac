package io.metaq.xa;

import jakarta.transaction.RollbackException;
import jakarta.transaction.Status;
import jakarta.transaction.Synchronization;
import jakarta.transaction.SystemException;
import jakarta.transaction.Transaction;
import jakarta.transaction.TransactionManager;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import javax.transaction.xa.XAResource;
import org.apache.rocketmq.client.Validators;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.common.constant.PermName;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageClientIDSetter;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.remoting.netty.TlsSystemConfig;
import org.apache.rocketmq.remoting.protocol.route.QueueData;
import org.jspecify.annotations.Nullable;

/**
 * Sends and receives within the JTA transaction of the calling thread. One instance serves all threads of an application.
 * Register it for recovery with {@link NarayanaRecovery} or {@link AtomikosResource}.
 *
 * <p>Without a transaction, sends and receives throw IllegalStateException. Other failures are a {@link MetaQException}.
 */
public final class MetaQXa implements AutoCloseable {
    final ClusterResource recovery;

    private final TransactionManager manager;
    private final String producerGroup;
    private final Cluster cluster;
    private final Receiver receiver;
    private final Map<Transaction, Work> open = new ConcurrentHashMap<>();
    private final Set<Transaction> unwatched = ConcurrentHashMap.newKeySet(); // those of open whose end is not reported
    private final Map<List<String>, AtomicInteger> turns = new ConcurrentHashMap<>();

    private MetaQXa(Builder settings) {
        manager = settings.manager;
        producerGroup = settings.producerGroup;
        cluster = new Cluster(settings.nameServers, settings.hook, settings.tls, settings.requestTimeout, settings.retryTime, settings.routeAge);
        receiver = new Receiver(cluster, settings.invisibleTime, settings.redeliveryDelay);
        recovery = new ClusterResource(cluster);
    }

    /**
     * Begins the settings of a client. The name servers are {@code host:port}, separated by semicolons.
     *
     * @throws IllegalArgumentException if no name server is given
     */
    public static Builder builder(String nameServers, TransactionManager manager) {
        return new Builder(nameServers, manager);
    }

    /**
     * Sends a message when the transaction commits, and returns its ID. It prefers a shard that the transaction uses already.
     *
     * @throws IllegalArgumentException if the name of the topic is not allowed, or the body is empty
     * @throws IllegalStateException if the thread has no transaction, or the client is closed
     * @throws MetaQException if the topic has no writable shard, or the transaction is no longer active
     */
    public String send(Message message) {
        check(message);
        Work work = work();
        List<String> shards = shards(work, message.getTopic(), "", MetaQXa::isWritable);
        return send(work, message, shards.get(0), Wire.ANY_QUEUE);
    }

    /**
     * Sends a message to one of the {@link #queues} of its topic when the transaction commits, and returns its ID.
     *
     * @throws IllegalArgumentException if the name of the topic is not allowed, or the body is empty
     * @throws IllegalStateException if the thread has no transaction, or the client is closed
     * @throws MetaQException if the queue takes no sends, or the transaction is no longer active
     */
    public String send(Message message, MessageQueue queue) {
        check(message);
        Work work = work();
        if (!queues(message.getTopic()).contains(queue)) {
            throw new MetaQException("topic " + message.getTopic() + " takes no sends in " + queue, null);
        }
        return send(work, message, queue.getBrokerName(), queue.getQueueId());
    }

    private static String send(Work work, Message message, String shard, int queue) {
        MessageClientIDSetter.setUniqID(message);
        work.branch(shard).add(Wire.message(message, queue, System.currentTimeMillis()));
        return MessageClientIDSetter.getUniqID(message);
    }

    private static void check(Message message) {
        try {
            Validators.checkTopic(message.getTopic());
            Validators.isNotAllowedSendTopic(message.getTopic());
        } catch (MQClientException e) {
            throw new IllegalArgumentException(e.getErrorMessage(), e);
        }
        if (message.getBody() == null || message.getBody().length == 0) {
            throw new IllegalArgumentException("the message has no body");
        }
    }

    /**
     * Lists the queues of a topic that take sends, by shard and number. It needs no transaction.
     *
     * @throws MetaQException if the topic does not exist, or its route cannot be fetched
     */
    public List<MessageQueue> queues(String topic) {
        List<MessageQueue> queues = new ArrayList<>();
        for (QueueData shard : route(topic)) {
            for (int id = 0; isWritable(shard) && id < shard.getWriteQueueNums(); id++) {
                queues.add(new MessageQueue(topic, shard.getBrokerName(), id));
            }
        }
        return queues;
    }

    /**
     * Waits for one message. The commit acknowledges it; after a rollback it comes again.
     *
     * @return empty if no message has come within the wait
     * @throws IllegalStateException if the thread has no transaction, or the client is closed
     * @throws MetaQException if a shard refuses the receive, no shard answers, or the transaction is no longer active
     */
    public Optional<MessageExt> receive(String group, String topic, Duration wait) {
        return receive(group, topic, MessageSelector.byTag("*"), 1, wait).stream().findFirst();
    }

    /**
     * Waits for messages that match a filter, and returns up to {@code max} (1 to 32) of one shard.
     *
     * @return an empty list if no message has come within the wait
     * @throws IllegalArgumentException if the group is empty, max is out of range, or the wait is negative
     * @throws IllegalStateException if the thread has no transaction, or the client is closed
     * @throws MetaQException if a shard refuses the receive, no shard answers, or the transaction is no longer active
     */
    public List<MessageExt> receive(String group, String topic, MessageSelector filter, int max, Duration wait) {
        if (group.isEmpty() || max < 1 || max > 32 || wait.isNegative()) {
            throw new IllegalArgumentException("a receive needs a group, a maximum of 1 to 32, and a wait of zero or more");
        }
        Work work = work();
        List<MessageExt> messages;
        try {
            messages = receiver.receive(() -> shards(work, topic, group, MetaQXa::isReadable), group, topic, filter, max, wait);
        } catch (InterruptedException e) {
            throw interrupted(e);
        }
        if (!messages.isEmpty()) {
            List<Receipt> receipts = messages.stream().map(message -> new Receipt(group, message)).collect(Collectors.toList());
            try {
                work.branch(messages.get(0).getBrokerName()).add(receipts);
            } catch (RuntimeException e) { // the transaction may have timed out during the wait
                receipts.forEach(receiver::release);
                throw e;
            }
        }
        return messages;
    }

    /** Returns a resource that lists and ends the branches of all shards, for the recovery of any manager. */
    public XAResource recoveryResource() {
        return recovery;
    }

    /** Closes the connections. Stop the transaction manager's work first; what stays prepared is left to its recovery. */
    @Override
    public void close() {
        cluster.close();
    }

    /** Orders the usable shards: those that the transaction has touched, then the others in turn. Each group has its turns, and so have sends. */
    private List<String> shards(Work work, String topic, String group, Predicate<QueueData> usable) {
        List<String> shards = route(topic).stream().filter(usable).map(QueueData::getBrokerName).collect(Collectors.toList());
        if (shards.isEmpty()) {
            cluster.expireRoutes();
            throw new MetaQException("the permissions of topic " + topic + " allow this on no shard", null);
        }
        Collections.rotate(shards, -turns.computeIfAbsent(List.of(topic, group), key -> new AtomicInteger()).getAndIncrement());
        shards.sort(Comparator.comparing(shard -> !work.branches.containsKey(shard)));
        return shards;
    }

    private static boolean isWritable(QueueData shard) {
        return PermName.isWriteable(shard.getPerm()) && shard.getWriteQueueNums() > 0;
    }

    private static boolean isReadable(QueueData shard) {
        return PermName.isReadable(shard.getPerm()) && shard.getReadQueueNums() > 0;
    }

    private List<QueueData> route(String topic) {
        if (cluster.isClosed()) {
            throw new IllegalStateException("the client is closed");
        }
        try {
            return cluster.route(topic);
        } catch (InterruptedException e) {
            throw interrupted(e);
        }
    }

    private static MetaQException interrupted(InterruptedException e) {
        Thread.currentThread().interrupt();
        return new MetaQException("interrupted", e);
    }

    private Work work() {
        try {
            Transaction transaction = manager.getTransaction();
            if (transaction == null) {
                throw new IllegalStateException("the thread has no transaction");
            }
            if (transaction.getStatus() != Status.STATUS_ACTIVE) {
                throw new MetaQException("the transaction has ended or is marked for rollback", null);
            }
            Work fresh = new Work(transaction);
            Work known = open.putIfAbsent(transaction, fresh);
            if (known != null) {
                return known;
            }
            try {
                transaction.registerSynchronization(fresh);
            } catch (IllegalStateException e) { // Narayana takes none once the interposed ones have begun, but it still takes branches
                forgetEnded();
                unwatched.add(transaction);
            } catch (RollbackException | SystemException | RuntimeException e) {
                open.remove(transaction);
                throw e;
            }
            return fresh;
        } catch (RollbackException | SystemException e) {
            throw new MetaQException("the transaction takes no work", e);
        }
    }

    private void forgetEnded() throws SystemException {
        for (Transaction transaction : unwatched) {
            if (transaction.getStatus() != Status.STATUS_ACTIVE) { // it gets no more work
                unwatched.remove(transaction);
                open.remove(transaction);
            }
        }
    }

    /** The branches of a transaction, by shard. */
    private final class Work implements Synchronization {
        final Transaction transaction;
        final Map<String, Branch> branches = new ConcurrentHashMap<>();

        Work(Transaction transaction) {
            this.transaction = transaction;
        }

        synchronized Branch branch(String shard) {
            Branch branch = branches.get(shard);
            if (branch == null) {
                branch = new Branch(recovery, shard, producerGroup, receiver::release);
                try {
                    if (!transaction.enlistResource(branch)) {
                        throw new MetaQException("the manager does not enlist " + branch, null);
                    }
                } catch (RollbackException | SystemException | IllegalStateException e) {
                    throw new MetaQException("the manager does not enlist " + branch, e);
                }
                branches.put(shard, branch);
            }
            return branch;
        }

        @Override
        public void beforeCompletion() {
            // The manager ends the branches itself.
        }

        @Override
        public void afterCompletion(int status) {
            open.remove(transaction);
        }
    }

    /**
     * The settings of a client. A duration must be between zero and 30 days, and the invisible time and the request timeout at least 1 ms. Other values
     * cause an IllegalArgumentException.
     */
    public static final class Builder {
        private final String nameServers;
        private final TransactionManager manager;
        private @Nullable RPCHook hook;
        private boolean tls = TlsSystemConfig.tlsEnable;
        private String producerGroup = "metaq-xa";
        private Duration invisibleTime = Duration.ofMinutes(1);
        private Duration redeliveryDelay = Duration.ofSeconds(1);
        private Duration requestTimeout = Duration.ofSeconds(5);
        private Duration retryTime = Duration.ofSeconds(20);
        private Duration routeAge = Duration.ofSeconds(30);

        private Builder(String nameServers, TransactionManager manager) {
            if (nameServers == null || nameServers.isBlank()) {
                throw new IllegalArgumentException("no name server is given");
            }
            this.nameServers = nameServers;
            this.manager = Objects.requireNonNull(manager, "manager");
        }

        /** Signs the requests, usually with an AclClientRPCHook. Only the user who has prepared a branch can recover it. */
        public Builder rpcHook(@Nullable RPCHook value) {
            hook = value;
            return this;
        }

        /** Whether to use TLS. The default and the certificates come from the official client's system properties. */
        public Builder tls(boolean value) {
            tls = value;
            return this;
        }

        /** The name under which operators see the branches. The default is metaq-xa. */
        public Builder producerGroup(String value) {
            producerGroup = Objects.requireNonNull(value, "producerGroup");
            return this;
        }

        /** The time from a receive within which the transaction must prepare. The default is a minute. */
        public Builder invisibleTime(Duration value) {
            invisibleTime = atLeast(1, value);
            return this;
        }

        /** When a message comes again after a rollback before the prepare. The default is a second. */
        public Builder redeliveryDelay(Duration value) {
            redeliveryDelay = atLeast(0, value);
            return this;
        }

        /** How long one attempt of a request may take. The default is 5 s. */
        public Builder requestTimeout(Duration value) {
            requestTimeout = atLeast(1, value);
            return this;
        }

        /** How long a request without a result is repeated before it fails with XAER_RMFAIL. The default is 20 s. */
        public Builder retryTime(Duration value) {
            retryTime = atLeast(0, value);
            return this;
        }

        /** How long the route of a topic is used. The default is 30 s. */
        public Builder routeAge(Duration value) {
            routeAge = atLeast(0, value);
            return this;
        }

        /**
         * Makes the client. It connects on first use.
         *
         * @throws IllegalStateException if the class path has a rocketmq-client that this library cannot use
         */
        public MetaQXa build() {
            ClientVersion.check();
            return new MetaQXa(this);
        }

        private static Duration atLeast(long millis, Duration value) {
            if (value.isNegative() || value.toMillis() < millis || value.toDays() > 30) {
                throw new IllegalArgumentException(value + " is not between " + millis + " ms and 30 days");
            }
            return value;
        }
    }
}
