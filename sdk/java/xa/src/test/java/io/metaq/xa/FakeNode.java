package io.metaq.xa;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.netty.channel.ChannelHandlerContext;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.Collectors;
import org.apache.rocketmq.common.constant.PermName;
import org.apache.rocketmq.common.message.MessageDecoder;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.common.TlsMode;
import org.apache.rocketmq.remoting.netty.NettyRemotingServer;
import org.apache.rocketmq.remoting.netty.NettyRequestProcessor;
import org.apache.rocketmq.remoting.netty.NettyServerConfig;
import org.apache.rocketmq.remoting.netty.TlsSystemConfig;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.apache.rocketmq.remoting.protocol.body.ClusterInfo;
import org.apache.rocketmq.remoting.protocol.route.BrokerData;
import org.apache.rocketmq.remoting.protocol.route.QueueData;
import org.apache.rocketmq.remoting.protocol.route.TopicRouteData;

/** A name server and broker on loopback that answers XA requests from a script, for failures that a real node shows only by chance. */
final class FakeNode implements NettyRequestProcessor, AutoCloseable {
    /** In the script: closes the connection instead of answering. */
    static final RemotingCommand HANG_UP = refusal(ResponseCode.SYSTEM_ERROR);

    final Map<String, String> shards = new ConcurrentHashMap<>();
    final Queue<RemotingCommand> script = new ConcurrentLinkedQueue<>();
    final List<RemotingCommand> requests = new CopyOnWriteArrayList<>();
    final Set<String> shardsWithMessage = ConcurrentHashMap.newKeySet();
    final BlockingQueue<RemotingCommand> releases = new LinkedBlockingQueue<>();
    /** Running one answers a long poll. */
    final BlockingQueue<Runnable> polls = new LinkedBlockingQueue<>();

    private final ExecutorService executor = Executors.newSingleThreadExecutor();
    private final NettyRemotingServer server;

    FakeNode() {
        TlsSystemConfig.tlsMode = TlsMode.DISABLED; // or each server generates an RSA key
        NettyServerConfig config = new NettyServerConfig();
        config.setBindAddress("127.0.0.1");
        config.setListenPort(0);
        server = new NettyRemotingServer(config);
        server.registerDefaultProcessor(this, executor);
        server.start();
    }

    static RemotingCommand success(String body) {
        RemotingCommand answer = refusal(ResponseCode.SUCCESS);
        answer.setBody(body.getBytes(UTF_8));
        return answer;
    }

    static RemotingCommand refusal(int code) {
        return RemotingCommand.createResponseCommand(code, "scripted");
    }

    static RemotingCommand result(int xaCode) {
        RemotingCommand answer = refusal(ResponseCode.SYSTEM_ERROR);
        answer.addExtField("xaCode", Integer.toString(xaCode));
        return answer;
    }

    String address() {
        return "127.0.0.1:" + server.localListenPort();
    }

    List<Integer> codes() {
        return requests.stream().map(RemotingCommand::getCode).collect(Collectors.toList());
    }

    @Override
    public RemotingCommand processRequest(ChannelHandlerContext context, RemotingCommand request) throws Exception {
        RemotingCommand answer = refusal(ResponseCode.SUCCESS);
        switch (request.getCode()) {
            case RequestCode.GET_BROKER_CLUSTER_INFO:
                ClusterInfo info = new ClusterInfo();
                info.setBrokerAddrTable(route().getBrokerDatas().stream().collect(Collectors.toMap(BrokerData::getBrokerName, broker -> broker)));
                answer.setBody(info.encode());
                return answer;
            case RequestCode.GET_ROUTEINFO_BY_TOPIC:
                answer.setBody(route().encode());
                return request.getExtFields().get("topic").equals("missing") ? refusal(ResponseCode.TOPIC_NOT_EXIST) : answer;
            case RequestCode.POP_MESSAGE:
                return pop(request);
            case RequestCode.NOTIFICATION:
                answer.setOpaque(request.getOpaque());
                polls.add(() -> context.writeAndFlush(answer));
                return null;
            case RequestCode.CHANGE_MESSAGE_INVISIBLETIME:
                releases.add(request);
                return answer;
            default:
                requests.add(request);
                RemotingCommand scripted = script.poll();
                if (scripted == HANG_UP) {
                    context.close();
                    return null;
                }
                return scripted == null ? answer : scripted;
        }
    }

    private TopicRouteData route() {
        TopicRouteData route = new TopicRouteData();
        route.setBrokerDatas(new ArrayList<>());
        route.setQueueDatas(new ArrayList<>());
        shards.forEach((name, address) -> {
            route.getBrokerDatas().add(new BrokerData("cluster", name, new HashMap<>(Map.of(0L, address))));
            QueueData queues = new QueueData();
            queues.setBrokerName(name);
            queues.setReadQueueNums(2);
            queues.setWriteQueueNums(2);
            queues.setPerm(PermName.PERM_READ | PermName.PERM_WRITE);
            route.getQueueDatas().add(queues);
        });
        return route;
    }

    private RemotingCommand pop(RemotingCommand request) throws Exception {
        boolean found = shardsWithMessage.remove(request.getExtFields().get("bname"));
        RemotingCommand answer = refusal(found ? ResponseCode.SUCCESS : ResponseCode.POLLING_TIMEOUT);
        Map.of("popTime", "1000", "invisibleTime", "60000", "reviveQid", "0", "restNum", "0", "startOffsetInfo", "0 1 7", "msgOffsetInfo", "0 1 7")
            .forEach(answer::addExtField);
        MessageExt message = new MessageExt();
        message.setTopic(request.getExtFields().get("topic"));
        message.setTags("tag");
        message.setBody("input".getBytes(UTF_8));
        message.setQueueId(1);
        message.setQueueOffset(7);
        message.setBornHost(new InetSocketAddress("127.0.0.1", 1));
        message.setStoreHost(message.getBornHost());
        answer.setBody(MessageDecoder.encode(message, false));
        return answer;
    }

    @Override
    public boolean rejectRequest() {
        return false;
    }

    @Override
    public void close() {
        server.shutdown();
        executor.shutdownNow();
    }
}
