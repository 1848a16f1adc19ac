package io.metaq.xa;

import java.time.Duration;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.impl.ClientRemotingProcessor;
import org.apache.rocketmq.client.impl.MQClientAPIImpl;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.remoting.exception.RemotingConnectException;
import org.apache.rocketmq.remoting.exception.RemotingException;
import org.apache.rocketmq.remoting.netty.NettyClientConfig;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.apache.rocketmq.remoting.protocol.body.ClusterInfo;
import org.apache.rocketmq.remoting.protocol.route.BrokerData;
import org.apache.rocketmq.remoting.protocol.route.QueueData;
import org.apache.rocketmq.remoting.protocol.route.TopicRouteData;
import org.jspecify.annotations.Nullable;

/** The official client's connections, with the routes of topics and the addresses of shards. */
final class Cluster implements AutoCloseable {
    final MQClientAPIImpl api;
    final long timeoutMillis;

    private final Duration retryTime;
    private final Duration routeAge;
    private final Map<String, Route> routes = new ConcurrentHashMap<>();
    private final Map<String, String> addresses = new ConcurrentHashMap<>();
    private volatile boolean closed;

    /** One attempt of a request. */
    interface Attempt<T> {
        T run() throws RemotingException, MQBrokerException, InterruptedException;
    }

    private static final class Route {
        final List<QueueData> shards;
        volatile long expires;

        Route(List<QueueData> shards, long expires) {
            this.shards = shards;
            this.expires = expires;
        }
    }

    Cluster(String nameServers, @Nullable RPCHook hook, boolean tls, Duration timeout, Duration retryTime, Duration routeAge) {
        this.timeoutMillis = timeout.toMillis();
        this.retryTime = retryTime;
        this.routeAge = routeAge;
        NettyClientConfig network = new NettyClientConfig();
        network.setUseTLS(tls);
        // The library sends no heartbeats, so brokers have no requests for the processor.
        api = new MQClientAPIImpl(network, new ClientRemotingProcessor(null), hook, new ClientConfig());
        api.updateNameServerAddressList(nameServers);
        api.start();
    }

    /** Repeats an attempt until it succeeds or the retry time is over, and throws its last failure. */
    <T> T retry(Attempt<T> attempt) throws RemotingException, MQBrokerException, InterruptedException {
        long end = System.nanoTime() + retryTime.toNanos();
        for (long pause = 20; ; pause = Math.min(2 * pause, 500)) {
            try {
                return attempt.run();
            } catch (RemotingException | MQBrokerException e) {
                if (closed || System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(pause) - end >= 0) {
                    throw e;
                }
            }
            Thread.sleep(pause);
        }
    }

    /** Returns the shards of a topic, by name. An old route serves while the name servers do not. */
    List<QueueData> route(String topic) throws InterruptedException {
        Route known = routes.get(topic);
        if (known != null && System.nanoTime() - known.expires < 0) {
            return known.shards;
        }
        try {
            if (known == null) {
                return retry(() -> fetchRoute(topic));
            }
            known.expires = System.nanoTime() + routeAge.toNanos(); // other threads go on with it meanwhile
            return fetchRoute(topic);
        } catch (RemotingException | MQBrokerException e) {
            if (known == null) {
                throw new MetaQException("no route for topic " + topic, e);
            }
            return known.shards;
        }
    }

    private List<QueueData> fetchRoute(String topic) throws RemotingException, MQBrokerException, InterruptedException {
        TopicRouteData data;
        try {
            data = api.getTopicRouteInfoFromNameServer(topic, timeoutMillis, false);
        } catch (MQClientException e) {
            if (e.getResponseCode() == ResponseCode.TOPIC_NOT_EXIST || e.getResponseCode() == ResponseCode.NO_PERMISSION) {
                routes.remove(topic);
                throw new MetaQException("no route for topic " + topic, e);
            }
            throw new MQBrokerException(e.getResponseCode(), e.getErrorMessage());
        }
        note(data.getBrokerDatas());
        List<QueueData> shards = data.getQueueDatas().stream().sorted(Comparator.comparing(QueueData::getBrokerName)).collect(Collectors.toList());
        routes.put(topic, new Route(shards, System.nanoTime() + routeAge.toNanos()));
        return shards;
    }

    void expireRoutes() {
        routes.values().forEach(route -> route.expires = System.nanoTime());
    }

    /** Asks for all shards. Apache's name servers leave out those without a leader, so a node is asked as well. */
    Set<String> shards() throws RemotingException, MQBrokerException, InterruptedException {
        Set<String> shards = note(api.getBrokerClusterInfo(timeoutMillis).getBrokerAddrTable().values());
        Exception failure = null;
        for (String shard : shards) {
            try {
                RemotingCommand answer = call(shard, RemotingCommand.createRequestCommand(RequestCode.GET_BROKER_CLUSTER_INFO, null));
                if (answer.getCode() == ResponseCode.SUCCESS) {
                    shards.addAll(note(ClusterInfo.decode(answer.getBody(), ClusterInfo.class).getBrokerAddrTable().values()));
                    return shards;
                }
                failure = new MQBrokerException(answer.getCode(), answer.getRemark());
            } catch (RemotingException e) {
                failure = e;
            }
        }
        throw new RemotingException("no node lists the shards", failure);
    }

    private Set<String> note(Collection<BrokerData> brokers) {
        Set<String> names = new TreeSet<>();
        for (BrokerData broker : brokers) {
            names.add(broker.getBrokerName());
            String leader = broker.getBrokerAddrs().get(MixAll.MASTER_ID);
            if (leader != null) {
                addresses.put(broker.getBrokerName(), leader);
            }
        }
        return names;
    }

    /** Looks for new leaders after a failure. */
    void refreshAddresses() throws InterruptedException {
        try {
            note(api.getBrokerClusterInfo(timeoutMillis).getBrokerAddrTable().values());
        } catch (RemotingException | MQBrokerException e) {
            // The old address may work again, and the caller reports its own failure.
        }
    }

    String address(String shard) throws RemotingConnectException {
        String address = addresses.get(shard);
        if (address == null || closed) {
            throw new RemotingConnectException(shard);
        }
        return address;
    }

    RemotingCommand call(String shard, RemotingCommand request) throws RemotingException, InterruptedException {
        return api.getRemotingClient().invokeSync(address(shard), request, timeoutMillis);
    }

    boolean isClosed() {
        return closed;
    }

    @Override
    public void close() {
        closed = true;
        api.shutdown();
    }
}
