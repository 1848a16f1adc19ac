package metaq.test;

import io.lettuce.core.RedisClient;
import io.metaq.Once;
import io.metaq.OutgoingMessage;
import io.metaq.Processor;
import io.metaq.bodies.BodyStore;
import io.metaq.bodies.FolderStore;
import io.metaq.bodies.LargeBodies;
import io.metaq.jdbc.Database;
import io.metaq.jdbc.JdbcOnce;
import io.metaq.jdbc.Outbox;
import io.metaq.redis.LettuceScripts;
import io.metaq.redis.RedisOnce;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.nio.file.Paths;
import java.security.MessageDigest;
import java.util.concurrent.CompletableFuture;

/**
 * The Java side of tests with the Go client. Arguments: classic or grpc, a JDBC URL, and a folder for bodies. It answers each line of its input:
 * "put TOPIC BYTES" writes a row, "relay" starts the relay, and "receive TOPIC" gives the SHA-256 of the first body.
 * "once GROUP TOPIC STORE" starts a consumer that processes each key once, with "sql" or a URL of Redis as its store.
 * "counts" gives the numbers of its processed messages and of its duplicates.
 */
public final class Peer {
    private Peer() {
    }

    public static void main(String[] args) throws Exception {
        Client client = Client.of(args[0], System.getenv("NAMESRV_ADDR"));
        Database database = Database.of(Sql.pool(args[1]));
        BodyStore bodies = new FolderStore(Paths.get(args[2]));
        Outbox outbox = Outbox.builder(database, new LargeBodies(client.sender(), bodies, 1 << 20)).build().createTables();
        System.out.println("ready");
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        Processor processor = null;
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] words = line.split(" ");
            String answer = "ok";
            if ("put".equals(words[0])) {
                database.transaction(c -> outbox.send(OutgoingMessage.builder(words[1], new byte[Integer.parseInt(words[2])]).id("java-" + words[2])
                    .tag("paid").key("订单").orderKey("customer").property("region", "<eu>").build()));
            } else if ("relay".equals(words[0])) {
                outbox.start();
            } else if ("once".equals(words[0])) {
                Once once = "sql".equals(words[3]) ? new JdbcOnce(database) : new RedisOnce(new LettuceScripts(RedisClient.create(words[3]).connect().sync()));
                processor = Processor.builder(words[1]).once(once).keyProperty("KEYS").build();
                client.listen(processor, words[2], 0, (body, properties) -> true);
            } else if ("counts".equals(words[0])) {
                answer = processor.processed() + " " + processor.duplicates();
            } else {
                CompletableFuture<byte[]> first = new CompletableFuture<>();
                client.listen(Processor.builder(args[0]).bodies(bodies).build(), words[1], 0, (body, properties) -> first.complete(body));
                answer = String.format("%064x", new BigInteger(1, MessageDigest.getInstance("SHA-256").digest(first.get())));
            }
            System.out.println(answer);
        }
    }
}
