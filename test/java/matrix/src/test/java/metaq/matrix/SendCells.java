package metaq.matrix;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import io.metaq.jdbc.Outbox;
import io.metaq.spring.OutboxTemplate;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.stream.Stream;
import metaq.matrix.Cell.Outcome;
import metaq.matrix.Cell.Refusal;
import metaq.matrix.SetUp.Db;
import metaq.matrix.SetUp.Engine;
import metaq.matrix.SetUp.Sources;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.interceptor.DefaultTransactionAttribute;
import org.springframework.transaction.interceptor.TransactionInterceptor;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/** A send has to share the fate of its transaction's rows, and must not change what becomes of any row. */
final class SendCells {
    /** The label of a row that is written after its transaction has ended. Without auto-commit Spring loses it, but a send may commit it. */
    private static final String AFTER_END = "after end";
    private static final List<Propagation> BEGINNING = List.of(Propagation.REQUIRED, Propagation.REQUIRES_NEW, Propagation.NESTED);
    private static final List<Propagation> JOINING = List.of(Propagation.REQUIRED, Propagation.SUPPORTS, Propagation.MANDATORY, Propagation.NESTED);

    final List<Cell> cells = new ArrayList<>();
    private final SetUp setUp;

    private enum End { COMMIT, ROLLBACK, READ_ONLY }

    /** A call of a transaction manager, by the interceptor of Transactional or by a template, in which a row is written if there is a label. */
    private record Scope(String label, Db db, Propagation propagation, End end, boolean template) {
        void run(App app, Trace trace, Runnable body) {
            Runnable work = () -> {
                write(app, trace, label);
                body.run();
                if (end == End.ROLLBACK) {
                    throw new CancellationException();
                }
            };
            trace.attempt(() -> Tenants.as(db, transactional(app.store(db).manager, work)));
        }

        private Runnable transactional(PlatformTransactionManager manager, Runnable work) {
            DefaultTransactionAttribute attribute = new DefaultTransactionAttribute(propagation.value());
            attribute.setReadOnly(end == End.READ_ONLY);
            if (template) {
                return () -> new TransactionTemplate(manager, attribute).executeWithoutResult(status -> work.run());
            }
            ProxyFactory proxy = new ProxyFactory(work);
            proxy.addAdvice(new TransactionInterceptor((TransactionManager) manager, (method, type) -> attribute));
            return (Runnable) proxy.getProxy();
        }

        Scope byTemplate() {
            return new Scope(label, db, propagation, end, true);
        }

        void write(App app, Trace trace, String row) {
            if (label != null && !TransactionSynchronizationManager.isCurrentTransactionReadOnly()) {
                trace.attempt(() -> app.store(db).write(trace, row));
            }
        }

        @Override
        public String toString() {
            return propagation + "(" + db + " " + end + (template ? " template)" : ")");
        }
    }

    SendCells(SetUp setUp) {
        this.setUp = setUp;
        warning(); // first, because an application warns only once
        add("outside Spring's transactions", App::send, refused(Refusal.NO_TRANSACTION));
        for (Scope inner : scopes("inner", Propagation.values())) {
            add(inner.toString(), (app, trace) -> inner.run(app, trace, () -> app.send(trace)),
                BEGINNING.contains(inner.propagation) ? follows(inner, inner) : refused(Refusal.NO_TRANSACTION));
            for (Scope outer : scopes("outer", Propagation.REQUIRED)) {
                nested(outer, inner);
                if (otherManager(outer, inner)) {
                    nested(outer, inner.byTemplate());
                }
            }
        }
        for (Scope scope : scopes("outer", Propagation.REQUIRED)) {
            for (Phase phase : Phase.values()) {
                phase(scope, phase);
                phase(scope.byTemplate(), phase);
            }
            beside(scope);
        }
        if (setUp.sources() == Sources.TWO && setUp.hasRelay(Db.SECOND)) {
            threeLevels(End.COMMIT, End.ROLLBACK);
            threeLevels(End.ROLLBACK, End.COMMIT);
        }
    }

    private boolean otherManager(Scope outer, Scope inner) {
        return setUp.sources() == Sources.TWO && outer.db != inner.db;
    }

    /** Both managers have a transaction, and the two end differently. */
    private void threeLevels(End first, End second) {
        Scope outer = new Scope("outer", Db.FIRST, Propagation.REQUIRED, first, false);
        Scope middle = new Scope("middle", Db.SECOND, Propagation.REQUIRED, second, false);
        Scope own = new Scope("inner", Db.FIRST, Propagation.REQUIRES_NEW, first, false);
        for (Scope inner : List.of(own, own.byTemplate(),
            new Scope("inner", Db.FIRST, Propagation.REQUIRED, End.COMMIT, false), new Scope("inner", Db.SECOND, Propagation.REQUIRED, End.COMMIT, false))) {
            add(outer + " > " + middle + " > " + inner,
                (app, trace) -> outer.run(app, trace, () -> middle.run(app, trace, () -> inner.run(app, trace, () -> app.send(trace)))),
                within(middle, inner, !inner.template));
        }
    }

    /** Another manager has a transaction around that of the send. Spring tells which is the inner one only in a Transactional method. */
    private BiFunction<Trace, Trace, Outcome> within(Scope outer, Scope inner, boolean inMethod) {
        if (!setUp.hasRelay(inner.db)) { // the row is in the outer transaction, and a rollback of either one removes it
            return outer.end == End.READ_ONLY ? follows(outer, inner) : (without, with) -> arrives(outer.end == End.COMMIT && inner.end != End.ROLLBACK, with);
        }
        return !inMethod && setUp.hasRelay(outer.db) ? refused(Refusal.AMBIGUOUS) : follows(inner, inner);
    }

    private List<Scope> scopes(String label, Propagation... propagations) {
        return setUp.databases().stream().flatMap(db -> Stream.of(propagations)
            .flatMap(propagation -> Stream.of(End.values()).map(end -> new Scope(label, db, propagation, end, false)))).toList();
    }

    private void nested(Scope outer, Scope inner) {
        BiFunction<Trace, Trace, Outcome> expected;
        if (otherManager(outer, inner)) { // another manager neither joins nor suspends the outer transaction
            expected = BEGINNING.contains(inner.propagation) ? within(outer, inner, !inner.template) : follows(outer, outer);
        } else if (JOINING.contains(inner.propagation)) {
            expected = follows(outer, inner);
        } else {
            expected = inner.propagation == Propagation.REQUIRES_NEW ? follows(inner, inner) : refused(Refusal.NO_TRANSACTION);
        }
        add(outer + " > " + inner, (app, trace) -> outer.run(app, trace, () -> {
            app.store(outer.db).connect();
            inner.run(app, trace, () -> app.send(trace));
        }), expected);
        if (inner.end == End.ROLLBACK && outer.end == End.COMMIT) {
            add(outer + " after " + inner, (app, trace) -> outer.run(app, trace, () -> {
                app.store(outer.db).connect();
                inner.run(app, trace, () -> app.send(app.trace()));
                app.send(trace);
            }), follows(outer, outer));
        }
    }

    private void phase(Scope scope, Phase phase) {
        String name = scope + " > " + phase;
        BiFunction<Trace, Trace, Outcome> expected = !phase.isAfter() ? follows(scope, scope) : (without, with) -> arrives(true, with);
        // After the end, a template's new transaction looks like code that joins the ended one, whose send must arrive.
        boolean deferred = phase.isAfter() && scope.template && !setUp.hasRelay(scope.db);
        String label = phase.isAfter() ? AFTER_END : "late";
        add(name, (app, trace) -> scope.run(app, trace, () -> phase.schedule(app, () -> app.send(trace))), expected);
        add(name + " after another send and a write", (app, trace) -> scope.run(app, trace, () -> {
            phase.schedule(app, () -> {
                scope.write(app, trace, label);
                app.send(trace);
            });
            if (scope.end != End.READ_ONLY) {
                app.send(app.trace());
            }
        }), expected);
        for (Scope inner : List.of(new Scope(scope.end == End.READ_ONLY ? null : label, scope.db, Propagation.REQUIRED, End.COMMIT, scope.template),
            new Scope("inner", scope.db, Propagation.REQUIRES_NEW, End.COMMIT, scope.template),
            new Scope("inner", scope.db, Propagation.REQUIRES_NEW, End.ROLLBACK, scope.template))) {
            add(name + " > " + inner, (app, trace) -> scope.run(app, trace, () -> phase.schedule(app, () -> inner.run(app, trace, () -> app.send(trace)))),
                inner.propagation == Propagation.REQUIRED ? expected
                    : deferred ? (without, with) -> arrives(inner.end == End.COMMIT, with) : follows(inner, inner));
        }
        Scope around = new Scope("around", Db.FIRST, Propagation.REQUIRED, End.ROLLBACK, false);
        Scope own = new Scope(scope.label, scope.db, Propagation.REQUIRES_NEW, scope.end, scope.template);
        add(around + " > " + own + " > " + phase,
            (app, trace) -> around.run(app, trace, () -> own.run(app, trace, () -> phase.schedule(app, () -> app.send(trace)))),
            !phase.isAfter() && otherManager(around, own) ? within(around, own, false) : expected);
    }

    /** These calls belong to no transaction, and must leave the caller's alone. */
    private void beside(Scope scope) {
        add(scope + " > stats and sendOrKeep", (app, trace) -> scope.run(app, trace, () -> {
            app.store(scope.db).flush();
            trace.reachedSend = true;
            if (app.library) {
                Outbox outbox = app.context.getBean(Outbox.class);
                outbox.stats();
                outbox.retryRefused();
                outbox.sendOrKeep(app.context.getBean(OutboxTemplate.class).message("out", Integer.toString(trace.id)).orderKey("key").build());
            }
            scope.write(app, trace, "late");
        }), (without, with) -> arrives(true, with));
    }

    private void warning() {
        cells.add(Cell.of("send: three times after a commit", (app, trace) -> Log.during(() -> {
            for (int i = 0; i < 3; i++) {
                app.call(Attribute.REQUIRED, () -> Phase.AFTER_COMMIT.schedule(app, () -> app.send(trace)));
            }
        }).stream().filter(event -> event.getLoggerName().startsWith("io.metaq")).forEach(event -> trace.notes.add(event.getFormattedMessage())),
            (without, with) -> {
                assertEquals(3, with.messages, "messages");
                assertEquals(1, with.notes.stream().filter(text -> text.contains("BEFORE_COMMIT")).count(), "warnings that name BEFORE_COMMIT");
                return Outcome.ONE_EFFECT;
            }));
    }

    private void add(String name, BiConsumer<App, Trace> play, BiFunction<Trace, Trace, Outcome> expected) {
        cells.add(Cell.of("send: " + name, play, (without, with) -> {
            assertEquals(without.reachedSend, with.reachedSend, "the send is reached");
            Outcome outcome = without.reachedSend ? expected.apply(without, with) : Outcome.NO_EFFECT;
            if (!setUp.autoCommit() && !without.committed(AFTER_END)) {
                with.rows.removeIf(row -> row.startsWith(AFTER_END));
            }
            assertEquals(without.rows, with.rows, "rows");
            if (!Refusal.READ_ONLY.matches(with.sendError)) { // like any refused statement, it aborts a transaction of PostgreSQL
                assertEquals(without.notes, with.notes, "exceptions");
            }
            return outcome;
        }));
    }

    /** The send is in the transaction that the owner began, and arrives if the row of the caller commits. */
    private BiFunction<Trace, Trace, Outcome> follows(Scope owner, Scope caller) {
        if (!setUp.hasRelay(owner.db)) {
            return refused(Refusal.NO_RELAY);
        }
        if (owner.end == End.READ_ONLY) { // for the other drivers, read-only is only a hint
            return setUp.engine() == Engine.POSTGRES ? refused(Refusal.READ_ONLY) : (without, with) -> arrives(caller.end != End.ROLLBACK, with);
        }
        return (without, with) -> arrives(without.committed(caller.label), with);
    }

    static Outcome arrives(boolean due, Trace with) {
        assertNull(with.sendError, "error of the send");
        assertEquals(due ? 1 : 0, with.messages, "messages");
        return due ? Outcome.ONE_EFFECT : Outcome.NO_EFFECT;
    }

    static BiFunction<Trace, Trace, Outcome> refused(Refusal refusal) {
        return (without, with) -> {
            assertEquals(0, with.messages, "messages of a send that has to throw");
            return refusal.check(with.sendError);
        };
    }
}
