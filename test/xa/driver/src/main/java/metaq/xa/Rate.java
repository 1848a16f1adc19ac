package metaq.xa;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.metaq.xa.MetaQXa;
import jakarta.transaction.TransactionManager;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageQueue;

/**
 * Times transfers under Narayana. Each takes an input, books it in one database and leaves an output, in MetaQ or in a second database.
 * Arguments: the folder of the log, the two JDBC URLs, the numbers of threads and of accounts. The commands answer the nanoseconds for COUNT transfers:
 * <pre>
 * metaq COUNT NAME_SERVERS
 * database COUNT
 * </pre>
 */
public final class Rate {
    private static final int BATCH = 500;

    private final TransactionManager manager;
    private final int accounts;
    private final List<Database> banks = new ArrayList<>();
    private final List<Database> queues = new ArrayList<>();
    private final Map<String, MetaQXa> clients = new HashMap<>();
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private int first;

    private interface Step {
        void run(int thread, int id) throws Exception;
    }

    private Rate(String[] arguments) throws Exception {
        manager = Managers.narayana(arguments[0]);
        accounts = Integer.parseInt(arguments[4]);
        for (int i = 0; i < Integer.parseInt(arguments[3]); i++) {
            banks.add(new Database(arguments[1]));
            queues.add(new Database(arguments[2]));
        }
    }

    public static void main(String[] arguments) throws Exception {
        Commands commands = new Commands();
        Rate rate = new Rate(arguments);
        commands.serve(words -> words[0].equals("metaq")
            ? rate.withMetaQ(Integer.parseInt(words[1]), words[2]) : rate.withDatabase(Integer.parseInt(words[1])));
    }

    private long withMetaQ(int count, String nameServers) throws Exception {
        MetaQXa metaq = clients.computeIfAbsent(nameServers, key -> MetaQXa.builder(key, manager).build());
        List<MessageQueue> all = metaq.queues("transfers");
        for (int from = 0; from < count; from += BATCH) {
            manager.begin();
            for (int i = from; i < Math.min(from + BATCH, count); i++) {
                metaq.send(new Message("transfers", input(first + i).getBytes(UTF_8)), all.get(i % all.size()));
            }
            manager.commit();
        }
        return time(count, (thread, id) -> {
            byte[] input = metaq.receive("bank", "transfers", Duration.ofMinutes(1)).orElseThrow().getBody();
            metaq.send(new Message("booked", book(thread, new String(input, UTF_8)).getBytes(UTF_8)));
        });
    }

    /** The threads are told which row to take, which spares this side the search and the locks of a real queue. */
    private long withDatabase(int count) throws Exception {
        manager.begin();
        queues.get(0).join(manager.getTransaction());
        for (int id = first; id < first + count; id++) {
            queues.get(0).execute("INSERT INTO inputs VALUES (?, ?)", id, input(id));
        }
        manager.commit();
        return time(count, (thread, id) -> {
            Database queue = queues.get(thread);
            queue.join(manager.getTransaction());
            String input = queue.execute("DELETE FROM inputs WHERE id = ? RETURNING body", id);
            queue.execute("INSERT INTO outputs (body) VALUES (?)", book(thread, input));
        });
    }

    private String input(int id) {
        return new Transfer(id, id * 2 % accounts, (id * 2 + 1) % accounts, 1 + id % 100, false).text();
    }

    private String book(int thread, String input) throws Exception {
        Transfer transfer = Transfer.parse(input);
        banks.get(thread).join(manager.getTransaction());
        banks.get(thread).book(transfer);
        return Integer.toString(transfer.id());
    }

    private long time(int count, Step step) throws Exception {
        AtomicInteger next = new AtomicInteger(first);
        first += count;
        List<Callable<Void>> workers = new ArrayList<>();
        for (int i = 0; i < banks.size(); i++) {
            int thread = i;
            workers.add(() -> {
                for (int id = next.getAndIncrement(); id < first; id = next.getAndIncrement()) {
                    manager.begin();
                    step.run(thread, id);
                    manager.commit();
                }
                return null;
            });
        }
        long begun = System.nanoTime();
        for (Future<Void> worker : threads.invokeAll(workers)) {
            worker.get();
        }
        return System.nanoTime() - begun;
    }
}
