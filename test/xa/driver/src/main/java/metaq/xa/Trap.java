package metaq.xa;

import jakarta.transaction.Transaction;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import javax.transaction.xa.XAException;
import javax.transaction.xa.XAResource;

/** Stops a transaction at a step such as "before-commit-2", which counts the manager's calls to all resources. It springs once. */
final class Trap {
    static final int BRANCHES = 3;

    /** Completes with the name of the resource whose turn it is. */
    final CompletableFuture<String> sprung = new CompletableFuture<>();
    final CompletableFuture<Void> resumed = new CompletableFuture<>();
    final CompletableFuture<Void> ended = new CompletableFuture<>();

    private final String step;

    Trap(String step) {
        this.step = step;
    }

    Transaction around(Transaction transaction) {
        Map<String, Integer> calls = new HashMap<>();
        return Proxies.of(Transaction.class, (method, arguments) -> method.getName().equals("enlistResource")
            ? transaction.enlistResource(new Delegate(around((XAResource) arguments[0], calls))) : Proxies.pass(transaction, method, arguments));
    }

    private XAResource around(XAResource resource, Map<String, Integer> calls) {
        return Proxies.of(XAResource.class, (method, arguments) -> {
            // After a kill of the database, a transaction meets the broken connection and rolls back before it prepares.
            boolean unprepared = method.getName().equals("rollback") && calls.getOrDefault("prepare", 0) < BRANCHES;
            if (sprung.isDone() || unprepared || !Set.of("prepare", "commit", "rollback").contains(method.getName())) {
                return Proxies.pass(resource, method, arguments);
            }
            String call = method.getName() + "-" + calls.merge(method.getName(), 1, Integer::sum);
            reach("before-" + call, resource);
            Object result = Proxies.pass(resource, method, arguments);
            reach("after-" + call, resource);
            if (step.contains("rollback") && call.equals("prepare-" + BRANCHES)) {
                throw new XAException(XAException.XAER_RMFAIL); // as if the last vote was lost, so that the manager rolls back three prepared branches
            }
            return result;
        });
    }

    private void reach(String here, XAResource resource) {
        if (here.equals(step)) {
            sprung.complete(resource.toString().startsWith("MetaQ shard ") ? resource.toString().substring("MetaQ shard ".length()) : "database");
            resumed.join();
        }
    }
}
