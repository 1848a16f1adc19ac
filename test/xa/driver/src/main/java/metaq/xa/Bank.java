package metaq.xa;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.atomikos.icatch.jta.UserTransactionManager;
import io.metaq.xa.MetaQXa;
import jakarta.transaction.Status;
import jakarta.transaction.Transaction;
import jakarta.transaction.TransactionManager;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.body.ClusterInfo;
import org.apache.rocketmq.remoting.protocol.header.PopMessageRequestHeader;

/**
 * The application that gets killed: it books the transfers of the topic "transfers" and confirms them in "booked".
 * Arguments: narayana or atomikos, the folder of its log, the JDBC URL, the number of threads. Commands:
 * <pre>
 * trap STEP       stops the next transaction that reaches the step; needs a single thread
 * sprung          waits for that, and answers the resource whose turn it is
 * resume          lets the transaction go on, and waits for its end
 * address SHARD   where the requests for a shard go
 * pin SHARD TO    names this address as the leader's in each list of shards that the library gets
 * unpin           ends that for all shards
 * </pre>
 */
public final class Bank implements RPCHook {
    private final String url;
    private final TransactionManager manager;
    private final MetaQXa metaq;
    private final ThreadLocal<Transaction> current = new ThreadLocal<>();
    private final Map<String, String> addresses = new ConcurrentHashMap<>();
    private final Map<String, String> pinned = new ConcurrentHashMap<>();
    private volatile Trap trap;
    private volatile Trap inUse;

    private Bank(String kind, String logs, String url) throws Exception {
        this.url = url;
        manager = kind.equals("narayana") ? Managers.narayana(logs) : Managers.atomikos(logs);
        TransactionManager trapping = Proxies.of(TransactionManager.class,
            (method, arguments) -> method.getName().equals("getTransaction") ? current.get() : Proxies.pass(manager, method, arguments));
        metaq = MetaQXa.builder(System.getenv("NAMESRV_ADDR"), trapping).rpcHook(this).invisibleTime(Duration.ofSeconds(5))
            .redeliveryDelay(Duration.ofMillis(200))
            .routeAge(Duration.ofHours(1)) // it keeps talking to a former leader
            .build();
        if (manager instanceof UserTransactionManager atomikos) {
            Managers.recoverWithAtomikos(atomikos, metaq, url);
        } else {
            Managers.recoverWithNarayana(metaq, url);
        }
    }

    public static void main(String[] arguments) throws Exception {
        Commands commands = new Commands();
        Bank bank = new Bank(arguments[0], arguments[1], arguments[2]);
        for (int i = 0; i < Integer.parseInt(arguments[3]); i++) {
            new Thread(bank::work).start();
        }
        commands.serve(bank::obey);
    }

    private Object obey(String[] words) throws InterruptedException {
        switch (words[0]) {
            case "trap":
                trap = new Trap(words[1]);
                while (inUse != trap) { // the transaction that waits for a message began without it
                    Thread.sleep(10);
                }
                return "ok";
            case "sprung":
                return trap.sprung.join();
            case "resume":
                trap.resumed.complete(null);
                trap.ended.join();
                return "ok";
            case "address":
                return addresses.getOrDefault(words[1], "unknown");
            case "pin":
                pinned.put(words[1], words[2]);
                return "ok";
            case "unpin":
                pinned.clear();
                return "ok";
            default:
                throw new IllegalArgumentException(words[0]);
        }
    }

    private void work() {
        while (true) {
            try (Database database = new Database(url)) {
                while (true) {
                    transact(database);
                }
            } catch (Exception e) {
                System.err.println("the transaction failed: " + e);
            }
            try {
                Thread.sleep(100);
            } catch (InterruptedException e) {
                return;
            }
        }
    }

    private void transact(Database database) throws Exception {
        Trap armed = trap == null || trap.sprung.isDone() ? null : trap;
        manager.begin();
        try {
            current.set(armed == null ? manager.getTransaction() : armed.around(manager.getTransaction()));
            inUse = armed;
            MessageExt input = metaq.receive("bank", "transfers", Duration.ofMillis(300)).orElse(null);
            if (input != null) {
                Transfer transfer = Transfer.parse(new String(input.getBody(), UTF_8));
                database.join(current.get());
                database.book(transfer);
                Message output = new Message("booked", Integer.toString(transfer.id()).getBytes(UTF_8));
                if (transfer.spread()) {
                    metaq.send(output, metaq.queues("booked").stream().filter(queue -> !queue.getBrokerName().equals(input.getBrokerName()))
                        .findFirst().orElseThrow());
                } else {
                    metaq.send(output);
                }
            }
            manager.commit();
        } finally {
            if (armed != null && armed.sprung.isDone()) {
                armed.ended.complete(null);
            }
            if (manager.getStatus() != Status.STATUS_NO_TRANSACTION) {
                manager.rollback();
            }
        }
    }

    @Override
    public void doBeforeRequest(String address, RemotingCommand request) {
        if (request.readCustomHeader() instanceof PopMessageRequestHeader pop) {
            addresses.put(pop.getBrokerName(), address);
        }
    }

    @Override
    public void doAfterResponse(String address, RemotingCommand request, RemotingCommand response) {
        if (!pinned.isEmpty() && request.getCode() == RequestCode.GET_BROKER_CLUSTER_INFO && response != null && response.getBody() != null) {
            ClusterInfo info = ClusterInfo.decode(response.getBody(), ClusterInfo.class);
            pinned.forEach((shard, to) -> info.getBrokerAddrTable().get(shard).getBrokerAddrs().put(MixAll.MASTER_ID, to));
            response.setBody(info.encode());
        }
    }
}
