package metaq.matrix;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.fail;

import io.metaq.junit.MetaQExtension;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import metaq.matrix.Cell.Outcome;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.core.task.SimpleAsyncTaskExecutor;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * Plays all cells in each set-up, with and without the starter. The system properties matrix.setups and matrix.cells are patterns that choose
 * by name. The file target/cells.txt gets the outcome of each cell.
 */
class MatrixTest {
    @RegisterExtension
    static final MetaQExtension SERVER = new MetaQExtension("durability=async");

    private static final Path REPORT = Path.of("target", "cells.txt");
    private static final Map<Outcome, Integer> COUNTS = new EnumMap<>(Outcome.class);
    private static Inbox inbox;

    @BeforeAll
    static void start() throws Exception {
        Log.install();
        Files.writeString(REPORT, "");
        SERVER.run("topic", "create", "idle", "--queues", "1");
        inbox = new Inbox(SERVER);
    }

    @AfterAll
    static void stop() {
        inbox.close();
        System.out.println("matrix: " + COUNTS.values().stream().mapToInt(count -> count).sum() + " cells " + COUNTS);
    }

    static Stream<SetUp> setUps() {
        return SetUp.all().stream().filter(setUp -> chosen("matrix.setups", setUp.toString()));
    }

    private static boolean chosen(String property, String name) {
        return Pattern.compile(System.getProperty(property, "")).matcher(name).find();
    }

    @ParameterizedTest
    @MethodSource("setUps")
    @Timeout(600)
    void cellsEndAsExpected(SetUp setUp) throws Exception {
        ListenerCells listening = new ListenerCells(setUp);
        List<Cell> cells = Stream.concat(new SendCells(setUp).cells.stream(), listening.cells.stream())
            .filter(cell -> chosen("matrix.cells", cell.name())).toList();
        assertFalse(cells.isEmpty(), "matrix.cells matches no cell");
        Future<List<List<Trace>>> without = play(new App(setUp, false), listening.listeners, cells);
        Future<List<List<Trace>>> with = play(new App(setUp, true), listening.listeners, cells);
        List<String> lines = new ArrayList<>();
        List<String> wrong = new ArrayList<>();
        Throwable cause = null;
        for (int i = 0; i < cells.size(); i++) {
            Outcome outcome = Outcome.WRONG;
            String line = cells.get(i).name();
            List<Trace> reference = without.get().get(i);
            try {
                outcome = cells.get(i).check().apply(reference, with.get().get(i));
            } catch (AssertionError | ExecutionException e) {
                line += "\t" + e.getMessage().replace('\n', ' ');
                wrong.add(line);
                cause = e;
            }
            COUNTS.merge(outcome, 1, Integer::sum);
            lines.add(outcome + "\t" + setUp + "\t" + line);
        }
        Files.write(REPORT, lines, StandardOpenOption.APPEND);
        if (!wrong.isEmpty()) {
            fail(setUp + ": " + wrong.size() + " of " + cells.size() + " cells are wrong; see " + REPORT.toAbsolutePath() + "\n"
                + String.join("\n", wrong.subList(0, Math.min(wrong.size(), 5))), cause);
        }
    }

    /** Each application has a new thread, so that no thread-local state reaches the next one. */
    private static Future<List<List<Trace>>> play(App app, Set<Listener> listeners, List<Cell> cells) {
        return new SimpleAsyncTaskExecutor().submit(() -> {
            try (app) {
                app.start(SERVER, listeners);
                List<List<Trace>> traces = new ArrayList<>();
                for (Cell cell : cells) {
                    traces.add(cell.play().apply(app));
                    assertEquals(Map.of(), TransactionSynchronizationManager.getResourceMap(), "resources that stay bound after " + cell.name());
                }
                app.collect(inbox);
                return traces;
            }
        });
    }
}
