package metaq.xa;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;

/** Answers each line of the standard input with a line. Whatever libraries print goes to the standard error. */
final class Commands {
    private final PrintStream out = System.out;

    interface Handler {
        Object handle(String[] words) throws Exception;
    }

    Commands() {
        System.setOut(System.err);
    }

    void serve(Handler handler) {
        try (BufferedReader in = new BufferedReader(new InputStreamReader(System.in, UTF_8))) {
            out.println("ready");
            for (String line = in.readLine(); line != null; line = in.readLine()) {
                out.println(handler.handle(line.split(" ")));
            }
        } catch (Exception e) {
            e.printStackTrace();
        } finally {
            Runtime.getRuntime().halt(1);
        }
    }
}
