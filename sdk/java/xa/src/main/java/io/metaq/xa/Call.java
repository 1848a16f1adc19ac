package io.metaq.xa;

import java.util.HashMap;
import java.util.Map;
import javax.transaction.xa.XAException;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.remoting.exception.RemotingException;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.jspecify.annotations.Nullable;

/** An XA request to a shard. The broker answers a repeat as it answered the first, so it is repeated until there is a result. */
final class Call {
    private final Cluster cluster;
    private final String shard;
    private final int code;
    private final Map<String, String> fields = new HashMap<>();
    private byte @Nullable [] body;
    private int attempts;

    Call(Cluster cluster, String shard, int code) {
        this.cluster = cluster;
        this.shard = shard;
        this.code = code;
    }

    Call with(String field, Object value) {
        fields.put(field, value.toString());
        return this;
    }

    Call withBody(byte[] items) {
        body = items;
        return this;
    }

    /** Whether an attempt ended without a result. It may take effect even after a later one was refused. */
    boolean wasRepeated() {
        return attempts > 1;
    }

    /** Throws the broker's result, or XAER_RMFAIL if there is none. */
    RemotingCommand run() throws XAException {
        RemotingCommand answer;
        try {
            answer = cluster.retry(this::attempt);
        } catch (RemotingException | MQBrokerException e) {
            throw Errors.unreachable("no result from " + shard, e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw Errors.unreachable("no result from " + shard, e);
        }
        Integer result = resultOf(answer);
        if (result != null) {
            throw Errors.of(result, shard + ": " + answer.getRemark());
        }
        return answer;
    }

    private RemotingCommand attempt() throws RemotingException, MQBrokerException, InterruptedException {
        if (attempts++ > 0) {
            cluster.refreshAddresses();
        }
        RemotingCommand request = RemotingCommand.createRequestCommand(code, null); // a new one, since signing changes it
        fields.forEach(request::addExtField);
        request.setBody(body);
        RemotingCommand answer = cluster.call(shard, request);
        boolean withoutXa = code == Wire.RECOVER && answer.getCode() == ResponseCode.REQUEST_CODE_NOT_SUPPORTED;
        if (answer.getCode() != ResponseCode.SUCCESS && resultOf(answer) == null && !withoutXa) {
            throw new MQBrokerException(answer.getCode(), answer.getRemark());
        }
        return answer;
    }

    private static @Nullable Integer resultOf(RemotingCommand answer) {
        String text = answer.getCode() == ResponseCode.SUCCESS || answer.getExtFields() == null ? null : answer.getExtFields().get("xaCode");
        return text != null && text.matches("-?\\d{1,3}") ? Integer.valueOf(text) : null;
    }
}
