package metaq.matrix;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.stream.Stream;
import metaq.matrix.Cell.Outcome;
import metaq.matrix.Listener.Kind;
import metaq.matrix.Listener.Use;
import metaq.matrix.Redelivery.Tenant;
import metaq.matrix.SetUp.Access;
import metaq.matrix.SetUp.Db;
import metaq.matrix.SetUp.Proxy;
import metaq.matrix.SetUp.Sources;

/** The cells for listeners, and the listeners that they need. */
final class ListenerCells {
    /** Batches that come one after another. A letter is a message; the listener stops before a capital one. */
    private static final List<String> BATCHES =
        List.of("abc abc", "b abc", "ac abcd", "aab", "aBc bc abc", "Abc abc", "a abCd cd abcd", "c aBcd bcd", "a aB b");

    final List<Cell> cells = new ArrayList<>();
    final Set<Listener> listeners = new LinkedHashSet<>();
    private final SetUp setUp;

    ListenerCells(SetUp setUp) {
        this.setUp = setUp;
        for (Kind kind : Kind.values()) {
            for (Attribute attribute : Attribute.values()) {
                if (attribute != Attribute.SECOND_MANAGER || setUp.sources() == Sources.TWO) {
                    faults(kind, attribute).forEach(fault -> onListenerAndService(kind, attribute, Tenant.DEFAULT, fault));
                }
            }
            for (Fault fault : List.of(Fault.NO_FAULT, Fault.UNCHECKED, Fault.CHECKED)) {
                add(new Listener(kind, Attribute.NONE, Use.UNANNOTATED), Attribute.NONE, Tenant.DEFAULT, fault);
            }
            if (setUp.sources() == Sources.ROUTING) {
                tenants(kind);
            }
            failureInBatch(new Listener(kind, Attribute.NONE, Use.COMMON));
        }
        for (String batches : BATCHES) {
            batches(Use.COMMON, batches);
            batches(Use.UNANNOTATED, batches);
        }
        for (Kind kind : Kind.values()) {
            live(new Listener(kind, Attribute.NONE, Use.LIVE));
            if (kind != Kind.BATCH) {
                live(new Listener(kind, Attribute.REQUIRED, Use.LIVE));
            }
        }
    }

    /** Each pair of kind, attribute and fault occurs, if it makes sense. All triples would take three times as long. */
    private static Stream<Fault> faults(Kind kind, Attribute attribute) {
        return Stream.of(Fault.values())
            .filter(fault -> kind == Kind.PLAIN || attribute.in(Attribute.NONE, Attribute.REQUIRED) || fault == Fault.UNCHECKED)
            .filter(fault -> attribute != Attribute.NONE || fault != Fault.ROLLBACK_ONLY)
            .filter(fault -> attribute != Attribute.READ_ONLY || fault != Fault.SQL_ERROR && fault != Fault.SWALLOWED_SQL_ERROR);
    }

    private void onListenerAndService(Kind kind, Attribute attribute, Tenant tenant, Fault fault) {
        Use use = tenant == Tenant.ASPECT ? Use.ASPECT : Use.COMMON;
        add(new Listener(kind, Attribute.NONE, attribute == Attribute.SERIALIZABLE ? Use.ISOLATED : use), attribute, tenant, fault);
        boolean addsRelay = attribute == Attribute.SECOND_MANAGER && !setUp.hasRelay(Db.SECOND);
        if (kind != Kind.BATCH && attribute != Attribute.NONE && !addsRelay) { // a batch listener is a lambda, which no proxy wraps
            add(new Listener(kind, attribute, use), Attribute.NONE, tenant, fault);
        }
    }

    private void tenants(Kind kind) {
        for (Tenant tenant : kind == Kind.BATCH ? List.of(Tenant.HOOK) : List.of(Tenant.HOOK, Tenant.ASPECT)) {
            for (Fault fault : List.of(Fault.NO_FAULT, Fault.UNCHECKED)) {
                onListenerAndService(kind, Attribute.NONE, tenant, fault);
                onListenerAndService(kind, Attribute.REQUIRED, tenant, fault);
            }
        }
        for (Attribute service : List.of(Attribute.NONE, Attribute.REQUIRED, Attribute.REQUIRES_NEW)) {
            add(new Listener(kind, Attribute.NONE, Use.COMMON), service, Tenant.BODY, Fault.NO_FAULT);
        }
        boolean lazy = setUp.proxy() == Proxy.LAZY || setUp.access() == Access.JPA && !setUp.autoCommit();
        if (lazy && kind != Kind.BATCH) { // without the library, the first statement chooses the target
            add(new Listener(kind, Attribute.REQUIRED, Use.COMMON), Attribute.NONE, Tenant.BODY, Fault.NO_FAULT);
        }
    }

    private void add(Listener listener, Attribute service, Tenant tenant, Fault fault) {
        listeners.add(listener);
        cells.add(new Redelivery(setUp, listener, service, tenant, fault).cell());
    }

    private static Trace working(App app) {
        Trace trace = app.trace();
        trace.work = () -> app.call(Attribute.REQUIRED, () -> {
            app.store(Db.FIRST).write(trace, "work");
            app.send(trace);
        });
        return trace;
    }

    private static Outcome oneEffect(List<Trace> copies) {
        assertEquals(1, copies.stream().mapToInt(trace -> trace.rows.size()).sum(), "rows");
        assertEquals(1, copies.stream().mapToInt(trace -> trace.messages).sum(), "messages");
        return Outcome.ONE_EFFECT;
    }

    private void batches(Use use, String batches) {
        Listener listener = new Listener(Kind.BATCH, Attribute.NONE, use);
        cells.add(new Cell("batches: " + use + " " + batches, app -> {
            Map<Integer, String> ids = new HashMap<>();
            return Stream.of(batches.split(" ")).flatMap(batch -> {
                List<Trace> traces = batch.chars().mapToObj(letter -> Character.isUpperCase(letter) ? app.trace() : working(app)).toList();
                app.deliveries.directly(listener,
                    batch.chars().mapToObj(letter -> ids.computeIfAbsent(Character.toLowerCase(letter), key -> Deliveries.newId())).toList(), traces);
                return traces.stream();
            }).toList();
        }, (without, with) -> {
            Set<Integer> done = new HashSet<>();
            int i = 0;
            for (String batch : batches.toLowerCase(Locale.ROOT).split(" ")) {
                long size = use == Use.UNANNOTATED ? batch.length() : batch.chars().distinct().filter(letter -> !done.contains(letter)).count();
                for (int letter : batch.chars().toArray()) {
                    boolean due = without.get(i).acknowledged && (done.add(letter) || use == Use.UNANNOTATED);
                    assertEquals(without.get(i).acknowledged, with.get(i).acknowledged, "acknowledgement of message " + i);
                    assertEquals(due ? without.get(i).rows : List.of(), with.get(i).rows, "rows of message " + i);
                    assertEquals(due ? size : 0, with.get(i).batchSize, "size of the batch of message " + i);
                    SendCells.arrives(due, with.get(i++));
                }
            }
            return with.stream().mapToInt(trace -> trace.rows.size()).sum() > done.size() ? Outcome.REPEATED_AS_WITHOUT : Outcome.ONE_EFFECT;
        }));
    }

    /** The second of three messages fails, and all three come again. */
    private void failureInBatch(Listener listener) {
        cells.add(new Cell("batches: " + listener.name() + " with a failure", app -> {
            List<String> ids = Stream.generate(Deliveries::newId).limit(3).toList();
            List<Trace> traces = Stream.generate(() -> working(app)).limit(6).toList();
            traces.get(1).work = () -> {
                throw new CancellationException();
            };
            app.deliveries.directly(listener, ids, traces.subList(0, 3));
            app.deliveries.directly(listener, ids, traces.subList(3, 6));
            return traces;
        }, (without, with) -> {
            assertTrue(without.get(0).committed("work") && without.get(3).committed("work"), "the work is repeated without the library");
            for (int i = 0; i < 3; i++) {
                assertTrue(with.get(i).committed("work") || !with.get(i).acknowledged, "acknowledged without its work");
                assertTrue(with.get(i + 3).acknowledged, "the retry is acknowledged");
                oneEffect(List.of(with.get(i), with.get(i + 3)));
            }
            return Outcome.ONE_EFFECT;
        }));
    }

    /** The server delivers three copies, which race unless the listener is ordered. */
    private void live(Listener listener) {
        listeners.add(listener);
        cells.add(new Cell("server: " + listener.name(), app -> {
            List<Trace> copies = Stream.generate(() -> working(app)).limit(3).toList();
            assertDoesNotThrow(() -> app.deliveries.throughServer(listener, copies));
            return copies;
        }, (without, with) -> {
            assertTrue(without.stream().allMatch(copy -> copy.committed("work")), "the work is repeated without the library");
            Outcome outcome = oneEffect(with);
            if (listener.kind() == Kind.REPLY) {
                Trace first = with.stream().filter(copy -> copy.committed("work")).findFirst().orElseThrow();
                with.forEach(copy -> assertEquals(Set.of("reply " + first.id), Set.copyOf(copy.replies), "replies"));
            }
            return outcome;
        }));
    }
}
