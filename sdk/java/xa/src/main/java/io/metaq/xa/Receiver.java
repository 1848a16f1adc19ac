package io.metaq.xa;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.client.consumer.PopCallback;
import org.apache.rocketmq.client.consumer.PopResult;
import org.apache.rocketmq.client.consumer.PopStatus;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.common.constant.ConsumeInitMode;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.exception.RemotingException;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.apache.rocketmq.remoting.protocol.header.ChangeInvisibleTimeRequestHeader;
import org.apache.rocketmq.remoting.protocol.header.ExtraInfoUtil;
import org.apache.rocketmq.remoting.protocol.header.NotificationRequestHeader;
import org.apache.rocketmq.remoting.protocol.header.PopMessageRequestHeader;
import org.jspecify.annotations.Nullable;

/** Pops messages. It waits in all shards without taking anything, since a pop that nobody awaits any more would hide its messages. */
final class Receiver {
    private static final long POLL_MILLIS = 5000;
    private static final long PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    private final Cluster cluster;
    private final Duration invisibleTime;
    private final Duration redeliveryDelay;
    private final Map<List<String>, Watch> watches = new ConcurrentHashMap<>();
    private final Map<String, Outage> outages = new ConcurrentHashMap<>();

    /** A long poll in one shard, shared by the threads that wait for the same. */
    private static final class Watch {
        final Map<Semaphore, Boolean> waiting = new ConcurrentHashMap<>();
    }

    /** A shard that failed is left out for a while, so that it does not slow down the others. */
    private static final class Outage {
        final long until;
        final @Nullable Throwable cause;

        Outage(long begun, @Nullable Throwable cause) {
            long now = System.nanoTime();
            this.until = now + Math.max(PAUSE_NANOS, 2 * (now - begun));
            this.cause = cause;
        }
    }

    /** Sets the shard's field directly: client 5.1.4 has only the setter that later versions deprecate. */
    private static final class PopHeader extends PopMessageRequestHeader {
        PopHeader(String shard) {
            bname = shard;
        }
    }

    Receiver(Cluster cluster, Duration invisibleTime, Duration redeliveryDelay) {
        this.cluster = cluster;
        this.invisibleTime = invisibleTime;
        this.redeliveryDelay = redeliveryDelay;
    }

    /** Returns messages of the first shard that has any. It fails if no shard has answered when the time is over. */
    List<MessageExt> receive(Supplier<List<String>> shards, String group, String topic, MessageSelector filter, int max, Duration wait)
        throws InterruptedException {
        long end = System.nanoTime() + wait.toNanos();
        boolean answered = false;
        Throwable failure = null;
        for (int round = 0; ; round++) {
            List<String> all = shards.get();
            List<String> empty = new ArrayList<>();
            for (String shard : all) {
                long begun = System.nanoTime();
                Outage outage = outages.get(shard);
                if (outage != null && begun - outage.until < 0) {
                    failure = outage.cause;
                    continue;
                }
                try {
                    PopResult result = pop(shard, group, topic, filter, max);
                    if (result.getPopStatus() == PopStatus.FOUND && !result.getMsgFoundList().isEmpty()) {
                        return result.getMsgFoundList();
                    }
                    empty.add(shard);
                } catch (RemotingException | ExecutionException | TimeoutException e) {
                    failure = e instanceof ExecutionException ? e.getCause() : e;
                    if (isRefusal(failure)) {
                        cluster.expireRoutes();
                        throw new MetaQException(shard + " refuses the receive from " + topic, failure);
                    }
                    outages.put(shard, new Outage(begun, failure));
                    cluster.refreshAddresses();
                }
            }
            answered |= !empty.isEmpty();
            long left = end - System.nanoTime();
            if (left <= 0 || cluster.isClosed()) {
                if (answered) {
                    return List.of();
                }
                throw new MetaQException("no shard of " + topic + " answers", failure);
            }
            if (round > 0) { // a shard may announce messages and hand out none, as at the limit max-popped
                TimeUnit.NANOSECONDS.sleep(Math.min(end - System.nanoTime(), TimeUnit.MILLISECONDS.toNanos(Math.min(round, 50))));
                left = end - System.nanoTime();
            }
            await(empty, group, topic, filter, empty.size() < all.size() ? Math.min(left, PAUSE_NANOS) : left);
        }
    }

    private static boolean isRefusal(@Nullable Throwable failure) {
        if (!(failure instanceof MQBrokerException)) {
            return false;
        }
        int code = ((MQBrokerException) failure).getResponseCode();
        return code != ResponseCode.SYSTEM_ERROR && code != ResponseCode.SYSTEM_BUSY && code != ResponseCode.SERVICE_NOT_AVAILABLE
            && code != ResponseCode.FLOW_CONTROL;
    }

    private PopResult pop(String shard, String group, String topic, MessageSelector filter, int max)
        throws RemotingException, ExecutionException, TimeoutException, InterruptedException {
        PopMessageRequestHeader header = new PopHeader(shard);
        header.setConsumerGroup(group);
        header.setTopic(topic);
        header.setQueueId(Wire.ANY_QUEUE);
        header.setMaxMsgNums(max);
        header.setInvisibleTime(invisibleTime.toMillis());
        header.setBornTime(System.currentTimeMillis());
        header.setInitMode(ConsumeInitMode.MIN);
        header.setExpType(filter.getExpressionType());
        header.setExp(filter.getExpression());
        CompletableFuture<PopResult> result = new CompletableFuture<>();
        cluster.api.popMessageAsync(shard, cluster.address(shard), header, cluster.timeoutMillis, new PopCallback() {
            @Override
            public void onSuccess(PopResult popped) {
                result.complete(popped);
            }

            @Override
            public void onException(Throwable failure) {
                result.completeExceptionally(failure);
            }
        });
        return result.get(cluster.timeoutMillis, TimeUnit.MILLISECONDS);
    }

    /** Returns when a shard may have messages, or after the time. */
    private void await(List<String> shards, String group, String topic, MessageSelector filter, long nanos) throws InterruptedException {
        Semaphore woken = new Semaphore(0);
        List<Watch> joined = new ArrayList<>();
        for (String shard : shards) {
            List<String> key = List.of(shard, group, topic, filter.getExpressionType(), String.valueOf(filter.getExpression()));
            Watch fresh = new Watch();
            Watch watch = watches.compute(key, (k, running) -> {
                Watch chosen = running == null ? fresh : running;
                chosen.waiting.put(woken, true);
                return chosen;
            });
            joined.add(watch);
            if (watch == fresh) {
                poll(shard, group, topic, filter).whenComplete((answer, failure) -> {
                    watches.remove(key);
                    fresh.waiting.keySet().forEach(Semaphore::release);
                });
            }
        }
        try {
            woken.tryAcquire(Math.min(nanos, TimeUnit.MILLISECONDS.toNanos(POLL_MILLIS)), TimeUnit.NANOSECONDS);
        } finally {
            joined.forEach(watch -> watch.waiting.remove(woken));
        }
    }

    private CompletableFuture<RemotingCommand> poll(String shard, String group, String topic, MessageSelector filter) {
        NotificationRequestHeader header = new NotificationRequestHeader();
        header.setConsumerGroup(group);
        header.setTopic(topic);
        header.setQueueId(Wire.ANY_QUEUE);
        header.setPollTime(POLL_MILLIS);
        header.setBornTime(System.currentTimeMillis());
        RemotingCommand request = RemotingCommand.createRequestCommand(RequestCode.NOTIFICATION, header);
        request.addExtField("expType", filter.getExpressionType()); // the header has these two only since 5.5.0
        request.addExtField("exp", filter.getExpression());
        return start(shard, request, POLL_MILLIS + cluster.timeoutMillis);
    }

    /** Lets a message come again soon. If that fails, it comes after its invisible time. */
    void release(Receipt receipt) {
        String[] parts = ExtraInfoUtil.split(receipt.text);
        ChangeInvisibleTimeRequestHeader header = new ChangeInvisibleTimeRequestHeader();
        header.setConsumerGroup(receipt.group);
        header.setTopic(ExtraInfoUtil.getRealTopic(parts, receipt.topic, receipt.group));
        header.setQueueId(ExtraInfoUtil.getQueueId(parts));
        header.setOffset(ExtraInfoUtil.getQueueOffset(parts));
        header.setExtraInfo(receipt.text);
        header.setInvisibleTime(redeliveryDelay.toMillis());
        start(ExtraInfoUtil.getBrokerName(parts), RemotingCommand.createRequestCommand(RequestCode.CHANGE_MESSAGE_INVISIBLETIME, header),
            cluster.timeoutMillis);
    }

    private CompletableFuture<RemotingCommand> start(String shard, RemotingCommand request, long timeoutMillis) {
        try {
            return cluster.api.getRemotingClient().invoke(cluster.address(shard), request, timeoutMillis);
        } catch (RemotingException e) {
            return CompletableFuture.failedFuture(e);
        }
    }
}
