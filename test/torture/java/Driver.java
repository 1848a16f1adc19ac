import com.google.gson.Gson;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;

/** Runs the official clients for ../java.go, which decides all that they do. It executes commands concurrently, until its input ends. */
public final class Driver {
    private static final Gson GSON = new Gson();
    private static final PrintStream OUT = new PrintStream(System.out, true, StandardCharsets.UTF_8);
    private static final Map<String, CompletableFuture<Client>> CLIENTS = new ConcurrentHashMap<>();
    private static final Map<Integer, CompletableFuture<Boolean>> VERDICTS = new ConcurrentHashMap<>();
    private static final AtomicInteger DELIVERIES = new AtomicInteger();

    private Driver() {}

    public static void main(String[] args) throws IOException {
        ExecutorService pool = Executors.newCachedThreadPool();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String text = in.readLine(); text != null; text = in.readLine()) {
            Line line = GSON.fromJson(text, Line.class);
            if (line.op.equals("verdict")) {
                VERDICTS.remove(line.call).complete(line.error == null);
            } else {
                CompletableFuture<Client> client = CLIENTS.computeIfAbsent(line.client, name -> new CompletableFuture<>());
                pool.execute(() -> answer(line, client));
            }
        }
        Runtime.getRuntime().halt(0); // clients leave threads behind
    }

    /** A stop waits for the start, which may have outlasted its caller's patience. */
    private static void answer(Line command, CompletableFuture<Client> client) {
        Line answer = new Line();
        answer.call = command.call;
        try {
            switch (command.op) {
                case "start" -> client.complete(start(command));
                case "send" -> client.get().send(command, answer);
                case "stop" -> CLIENTS.remove(command.client).get().stop();
                default -> throw new IllegalArgumentException("unknown command " + command.op);
            }
        } catch (Exception e) {
            client.completeExceptionally(e);
            answer.error = e + "; " + e.getCause();
        }
        OUT.println(GSON.toJson(answer));
    }

    private static Client start(Line command) throws Exception {
        Predicate<Line> handler = delivery -> handle(command.client, delivery);
        return switch (command.kind) {
            case "classic producer" -> Classic.producer(command);
            case "classic push" -> Classic.consumer(command, Classic.concurrently(handler));
            case "classic orderly" -> Classic.consumer(command, Classic.orderly(handler));
            case "gRPC producer" -> Grpc.producer(command);
            case "gRPC push" -> Grpc.consumer(command, handler);
            default -> throw new IllegalArgumentException("unknown kind " + command.kind);
        };
    }

    private static boolean handle(String client, Line delivery) {
        CompletableFuture<Boolean> verdict = new CompletableFuture<>();
        delivery.client = client;
        delivery.call = DELIVERIES.incrementAndGet();
        VERDICTS.put(delivery.call, verdict);
        OUT.println(GSON.toJson(delivery));
        return verdict.join();
    }
}
