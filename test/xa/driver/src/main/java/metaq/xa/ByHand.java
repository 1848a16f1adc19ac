package metaq.xa;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.metaq.xa.MetaQException;
import io.metaq.xa.MetaQXa;
import io.metaq.xa.NarayanaRecovery;
import jakarta.transaction.Status;
import jakarta.transaction.Transaction;
import jakarta.transaction.TransactionManager;
import java.lang.reflect.Field;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import javax.transaction.xa.XAException;
import javax.transaction.xa.XAResource;
import javax.transaction.xa.Xid;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageQueue;

/**
 * Lets a test play the transaction manager, with one branch in each transaction. A failure is answered with the name of its XA code. Commands:
 * <pre>
 * connect INVISIBLE_MS RETRY_MS [USER SECRET]   makes a new client
 * begin NAME                                    the name is the global ID
 * send TOPIC BODY [REPEATS [SHARD]]
 * receive TOPIC WAIT_MS [TAGS]                  answers the bodies and their attempts
 * prepare, commit, commit-one-phase, rollback, forget
 * recover, commit NAME, rollback NAME, forget NAME, shards   as recovery does
 * </pre>
 */
public final class ByHand {
    private MetaQXa metaq;
    private Transaction transaction;
    private Xid xid;
    private XAResource branch;

    private record Name(String text) implements Xid {
        @Override
        public int getFormatId() {
            return 1;
        }

        @Override
        public byte[] getGlobalTransactionId() {
            return text.getBytes(UTF_8);
        }

        @Override
        public byte[] getBranchQualifier() {
            return new byte[0];
        }
    }

    public static void main(String[] arguments) {
        ByHand manager = new ByHand();
        new Commands().serve(words -> {
            try {
                return manager.obey(words);
            } catch (XAException e) {
                System.err.println(String.join(" ", words) + ": " + e);
                return nameOf(e.errorCode);
            } catch (MetaQException e) {
                return "failed: " + e.getMessage().replace('\n', ' ');
            }
        });
    }

    private static String nameOf(int code) throws IllegalAccessException {
        for (Field field : XAException.class.getFields()) {
            if (field.getName().startsWith("XA") && !field.getName().matches("XA_RB(BASE|END)") && field.getInt(null) == code) {
                return field.getName();
            }
        }
        return "code " + code;
    }

    private Object obey(String[] words) throws XAException {
        boolean named = words.length > 1;
        switch (words[0]) {
            case "connect" -> connect(words);
            case "begin" -> begin(new Name(words[1]));
            case "send" -> {
                Message message = new Message(words[1], words[2].repeat(words.length > 3 ? Integer.parseInt(words[3]) : 1).getBytes(UTF_8));
                if (words.length > 4) {
                    metaq.send(message, new MessageQueue(words[1], words[4], 0));
                } else {
                    metaq.send(message);
                }
            }
            case "receive" -> {
                return metaq.receive("bank", words[1], MessageSelector.byTag(words.length > 3 ? words[3] : "*"), 32, millis(words[2])).stream()
                    .map(message -> new String(message.getBody(), UTF_8) + "#" + (message.getReconsumeTimes() + 1)).toList();
            }
            case "prepare" -> {
                branch.end(xid, XAResource.TMSUCCESS);
                return branch.prepare(xid) == XAResource.XA_OK ? "ok" : "XA_RDONLY";
            }
            case "commit-one-phase" -> {
                branch.end(xid, XAResource.TMSUCCESS);
                branch.commit(xid, true);
            }
            case "commit" -> (named ? metaq.recoveryResource() : branch).commit(named ? new Name(words[1]) : xid, false);
            case "rollback" -> (named ? metaq.recoveryResource() : branch).rollback(named ? new Name(words[1]) : xid);
            case "forget" -> (named ? metaq.recoveryResource() : branch).forget(named ? new Name(words[1]) : xid);
            case "recover" -> {
                return Arrays.stream(metaq.recoveryResource().recover(XAResource.TMSTARTRSCAN | XAResource.TMENDRSCAN))
                    .map(found -> new String(found.getGlobalTransactionId(), UTF_8)).sorted().toList();
            }
            case "shards" -> {
                return List.of(new NarayanaRecovery(metaq).getXAResources()).size();
            }
            default -> throw new IllegalArgumentException(words[0]);
        }
        return "ok";
    }

    private void connect(String[] words) {
        if (metaq != null) {
            metaq.close();
        }
        metaq = MetaQXa.builder(System.getenv("NAMESRV_ADDR"), Proxies.of(TransactionManager.class, (method, arguments) -> transaction))
            .invisibleTime(millis(words[1])).retryTime(millis(words[2])).redeliveryDelay(Duration.ofMillis(100))
            .rpcHook(words.length > 3 ? new AclClientRPCHook(new SessionCredentials(words[3], words[4])) : null).build();
    }

    private void begin(Xid next) {
        xid = next;
        branch = null;
        transaction = Proxies.of(Transaction.class, (method, arguments) -> {
            if (!method.getName().equals("enlistResource")) {
                return method.getName().equals("getStatus") ? Status.STATUS_ACTIVE : null;
            }
            if (branch != null) {
                throw new AssertionError("a second shard is enlisted");
            }
            branch = (XAResource) arguments[0];
            branch.start(xid, XAResource.TMNOFLAGS);
            return true;
        });
    }

    private static Duration millis(String text) {
        return Duration.ofMillis(Long.parseLong(text));
    }
}
