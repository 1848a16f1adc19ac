package io.metaq.junit;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;

/**
 * Runs a real server on free loopback ports, with its data in a temporary folder. The program is named by the system property metaq.bin or by METAQ_BIN,
 * or found on the PATH.
 *
 * <p>With {@code @ExtendWith} on a class or {@code @RegisterExtension} on a static field, the class has one server. With {@code @ExtendWith} on a method
 * or {@code @RegisterExtension} on an instance field, each test has its own. A parameter of this type receives the extension.
 */
public final class MetaQExtension implements BeforeAllCallback, AfterAllCallback, BeforeEachCallback, AfterEachCallback, ParameterResolver, AutoCloseable {
    private static final long PATIENCE_SECONDS = 60;

    private final List<String> settings = new ArrayList<>(Arrays.asList("segment-bytes=16MiB", "disk-stop-use=100"));
    private final Thread cleanUp = new Thread(this::discard);
    private @Nullable ExtensionContext owner;
    private @Nullable Path folder;
    private @Nullable Process server;
    private String nameServerPort = "0";
    private String brokerPort = "0";

    /** Prepares a server with the default settings. {@code @ExtendWith} calls this constructor. */
    public MetaQExtension() {
    }

    /** Prepares a server. Each setting is NAME=VALUE, as for metaq server --set. */
    public MetaQExtension(String... settings) {
        this.settings.addAll(Arrays.asList(settings));
    }

    /** The address for both clients, the command line and HTTP. The first call starts the server, if JUnit has not. */
    public synchronized String address() {
        if (folder == null) {
            start();
        }
        return "127.0.0.1:" + nameServerPort;
    }

    /**
     * Runs a command of metaq against the server, such as "topic", "create", "orders", and returns its standard output.
     *
     * @throws IllegalStateException if the command fails or takes more than a minute; the text has its error output
     */
    public String run(String... arguments) {
        ProcessBuilder command = command(Arrays.asList(arguments));
        command.environment().put("NAMESRV_ADDR", address());
        try {
            Path out = Files.createTempFile(folder, "out", "");
            Path errors = Files.createTempFile(folder, "errors", "");
            Process process = launch(command.redirectOutput(out.toFile()).redirectError(errors.toFile()));
            process.getOutputStream().close();
            if (!await(process, TimeUnit.SECONDS.toMillis(PATIENCE_SECONDS)) || process.exitValue() != 0) {
                process.destroyForcibly();
                throw new IllegalStateException("metaq " + String.join(" ", arguments) + " has failed: " + read(errors));
            }
            return read(out);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Kills the server, for the test of an outage. */
    public synchronized void kill() {
        if (server != null) {
            await(server.destroyForcibly(), TimeUnit.SECONDS.toMillis(PATIENCE_SECONDS));
            server = null;
        }
    }

    /**
     * Starts the server unless it runs. After {@link #kill} it has the same address and data.
     *
     * @throws IllegalStateException if the program is missing, refuses a setting, or is not ready within a minute
     */
    public synchronized void start() {
        if (server != null) {
            return;
        }
        try {
            if (folder == null) {
                folder = Files.createTempDirectory("metaq-");
                Runtime.getRuntime().addShutdownHook(cleanUp);
            }
            Path ready = folder.resolve("ready");
            Files.deleteIfExists(ready);
            List<String> arguments = new ArrayList<>(Arrays.asList("server", "--data=" + folder.resolve("data"), "--ready-file=" + ready,
                "--nameserver-port=" + nameServerPort, "--broker-port=" + brokerPort, "--grpc-port=-1", "--http-port=-1", "--vip-port=-1"));
            settings.forEach(setting -> arguments.add("--set=" + setting));
            server = launch(command(arguments).redirectErrorStream(true).redirectOutput(folder.resolve("log").toFile()));
            awaitReady(server, ready);
        } catch (IOException e) {
            close();
            throw new UncheckedIOException(e);
        } catch (RuntimeException e) {
            close();
            throw e;
        }
    }

    private void awaitReady(Process started, Path ready) throws IOException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(PATIENCE_SECONDS);
        while (!Files.exists(ready)) {
            if (await(started, 2) || System.nanoTime() - deadline > 0) {
                throw new IllegalStateException("metaq has not started: " + read(ready.resolveSibling("log")));
            }
        }
        String addresses = read(ready);
        nameServerPort = addresses.replaceAll("(?s).*\"nameserver\":\"[^\"]*:(\\d+)\".*", "$1");
        brokerPort = addresses.replaceAll("(?s).*\"broker\":\"[^\"]*:(\\d+)\".*", "$1");
    }

    private static ProcessBuilder command(List<String> arguments) {
        List<String> line = new ArrayList<>(arguments);
        line.add(0, System.getProperty("metaq.bin", System.getenv().getOrDefault("METAQ_BIN", "metaq")));
        ProcessBuilder command = new ProcessBuilder(line);
        // The developer's own settings must not lead a test to a real cluster.
        command.environment().keySet().removeIf(name -> name.startsWith("METAQ_") || name.equals("NAMESRV_ADDR"));
        command.environment().put("METAQ_LOGIN_FILE", File.separatorChar == '/' ? "/dev/null" : "NUL");
        return command;
    }

    private static Process launch(ProcessBuilder command) {
        try {
            return command.start();
        } catch (IOException e) {
            throw new IllegalStateException("metaq cannot be run; put it on the PATH, or name it by METAQ_BIN or -Dmetaq.bin: " + e.getMessage(), e);
        }
    }

    private static boolean await(Process process, long millis) {
        try {
            return process.waitFor(millis, TimeUnit.MILLISECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted while waiting for metaq", e);
        }
    }

    private static String read(Path file) throws IOException {
        return new String(Files.readAllBytes(file), StandardCharsets.UTF_8);
    }

    /** Ends the server, and deletes its data. */
    @Override
    public synchronized void close() {
        if (folder != null) {
            Runtime.getRuntime().removeShutdownHook(cleanUp);
            discard();
        }
    }

    private synchronized void discard() {
        kill();
        try (Stream<Path> files = Files.walk(folder)) {
            files.sorted(Comparator.reverseOrder()).map(Path::toFile).forEach(File::delete);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } finally {
            folder = null;
            nameServerPort = "0";
            brokerPort = "0";
        }
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return parameter.getParameter().getType() == MetaQExtension.class;
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        return this;
    }

    @Override
    public void beforeAll(ExtensionContext context) {
        beforeEach(context);
    }

    @Override
    public synchronized void beforeEach(ExtensionContext context) {
        owner = owner == null ? context : owner;
        start();
    }

    @Override
    public synchronized void afterEach(ExtensionContext context) {
        if (context == owner) {
            owner = null;
            close();
        }
    }

    @Override
    public void afterAll(ExtensionContext context) {
        afterEach(context);
    }
}
