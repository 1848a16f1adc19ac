package metaq.matrix;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.stream.Stream;
import metaq.matrix.Cell.Outcome;
import metaq.matrix.Cell.Refusal;
import metaq.matrix.Listener.Kind;
import metaq.matrix.Listener.Use;
import metaq.matrix.SetUp.Access;
import metaq.matrix.SetUp.Db;
import metaq.matrix.SetUp.Engine;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.UnexpectedRollbackException;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ObjectUtils;

/**
 * One message comes three times, the first time with a fault. Until its record commits, each delivery has to end as without the library.
 * The later ones have to be acknowledged without any work. Transactional is on the listener, on a service that it calls, or on neither.
 */
record Redelivery(SetUp setUp, Listener listener, Attribute service, Tenant tenant, Fault fault) {
    /** Where the second tenant is chosen. A hook of the client runs before the listener, on its thread. */
    enum Tenant { DEFAULT, HOOK, ASPECT, BODY }

    Cell cell() {
        return new Cell("listen: " + listener.name() + " service " + service + " tenant " + tenant + " " + fault, this::play, this::check);
    }

    private Attribute attribute() {
        return service == Attribute.NONE ? listener.attribute() : service;
    }

    private boolean once() {
        return listener.use() != Use.UNANNOTATED;
    }

    private Db db() {
        return attribute() == Attribute.SECOND_MANAGER || tenant != Tenant.DEFAULT ? Db.SECOND : Db.FIRST;
    }

    private List<Trace> play(App app) {
        String id = Deliveries.newId();
        Listener target = new Listener(listener.kind(), comparable(app, listener.attribute()), listener.use());
        return Stream.of(fault, Fault.NO_FAULT, Fault.NO_FAULT).map(now -> {
            Trace trace = app.trace();
            Runnable call = () -> app.call(comparable(app, service), () -> work(app, trace, now));
            Runnable body = tenant == Tenant.BODY ? () -> Tenants.as(Db.SECOND, call) : call;
            trace.work = !app.library && once() && attribute() == Attribute.NONE ? () -> inTransaction(app, body) : body;
            Tenants.as(tenant == Tenant.HOOK ? Db.SECOND : null, () -> app.deliveries.directly(target, List.of(id), List.of(trace)));
            return trace;
        }).toList();
    }

    /** ProcessOnce gives code that begins no transaction one that each exception rolls back. The application without the library begins that itself. */
    private static Attribute comparable(App app, Attribute attribute) {
        return !app.library && attribute.in(Attribute.SUPPORTS, Attribute.MANDATORY) ? Attribute.ROLLBACK_FOR : attribute;
    }

    /** Unlike TransactionTemplate, it does not wrap checked exceptions. */
    private static void inTransaction(App app, Runnable body) {
        PlatformTransactionManager manager = app.store(Db.FIRST).manager;
        TransactionStatus status = manager.getTransaction(null);
        try {
            body.run();
        } catch (Throwable e) {
            manager.rollback(status);
            throw e;
        }
        manager.commit(status);
    }

    private void work(App app, Trace trace, Fault now) {
        Store store = app.store(db());
        trace.notes.add(store.settings());
        if (listener.attribute() == Attribute.READ_ONLY) {
            trace.notes.add("read-only " + TransactionSynchronizationManager.isCurrentTransactionReadOnly());
        }
        if (attribute() != Attribute.READ_ONLY) {
            store.write(trace, "work");
            if (fault == Fault.UNCHECKED || fault == Fault.CHECKED) {
                app.send(trace);
            }
        }
        now.happen(app, store, trace);
    }

    private boolean hasTransaction() {
        return !attribute().in(Attribute.NOT_SUPPORTED, Attribute.NEVER) && (once() || attribute() != Attribute.NONE);
    }

    /** Whether the record and the work are in one transaction. */
    private boolean atomic() {
        return once() && hasTransaction() && listener.attribute() != Attribute.READ_ONLY && !service.in(Attribute.REQUIRES_NEW, Attribute.SECOND_MANAGER);
    }

    /** The error that the library has to add to a delivery, or null. */
    private Refusal refusal(Trace without, boolean first) {
        if (tenant == Tenant.BODY && service != Attribute.REQUIRES_NEW) {
            return Refusal.LATE_TENANT;
        }
        if (service == Attribute.NEVER || service == Attribute.NESTED && setUp.access() == Access.JPA) {
            return Refusal.PROPAGATION;
        }
        boolean rolledBack = fault == Fault.ROLLBACK_ONLY && service != Attribute.NESTED
            || fault == Fault.SWALLOWED_SQL_ERROR && setUp.engine() == Engine.POSTGRES;
        Refusal refusal = service == Attribute.NESTED ? Refusal.PROPAGATION : Refusal.NOT_COMMITTED; // Spring fails first, at the savepoint
        return first && atomic() && without.acknowledged && rolledBack ? refusal : null;
    }

    private Outcome check(List<Trace> allWithout, List<Trace> allWith) {
        Trace recorded = null;
        boolean refused = false;
        for (int i = 0; i < allWith.size(); i++) {
            Trace without = allWithout.get(i);
            Trace with = allWith.get(i);
            Refusal refusal = refusal(without, i == 0);
            if (recorded != null) {
                assertEquals(List.of(), with.notes, "calls for a duplicate");
                assertTrue(with.acknowledged, "a duplicate has failed with " + with.failure);
                boolean oldTables = tenant != Tenant.DEFAULT && tenant != Tenant.BODY && !setUp.hasRelay(Db.SECOND); // they have no place for a reply
                assertEquals(oldTables ? List.of() : reply(recorded), with.replies, "replies to a duplicate");
            } else if (refusal != null) {
                assertFalse(with.acknowledged, "acknowledged, with the rows " + with.rows);
                assertEquals(List.of(), with.rows, "rows of a failed delivery");
                assertEquals(List.of(), with.replies, "replies of a failed delivery");
                refusal.check(with.failure);
                refused = true;
            } else {
                compare(without, with);
                refused |= with.sendError != null;
                recorded = once() && without.acknowledged || atomic() && fault == Fault.FAILING_AFTER_COMMIT ? with : null;
            }
        }
        if (refused) {
            return Outcome.CLEAR_ERROR;
        }
        int rows = allWith.stream().mapToInt(trace -> trace.rows.size()).sum();
        return rows == 0 ? Outcome.NO_EFFECT : rows == 1 ? Outcome.ONE_EFFECT : Outcome.REPEATED_AS_WITHOUT;
    }

    private void compare(Trace without, Trace with) {
        assertEquals(without.acknowledged, with.acknowledged, "acknowledged, with the failure " + with.failure);
        assertEquals(without.notes, with.notes, "what the listener sees");
        assertEquals(without.rows, with.rows, "rows");
        assertEquals(without.acknowledged ? reply(with) : List.of(), with.replies, "replies");
        assertEquals(without.rowsAtReply, with.rowsAtReply, "rows that were committed before the reply");
        if (!(without.failure instanceof UnexpectedRollbackException && Refusal.NOT_COMMITTED.matches(with.failure))) {
            assertEquals(ObjectUtils.nullSafeClassName(without.failure), ObjectUtils.nullSafeClassName(with.failure), "logged exception");
        }
        if (!without.acknowledged && !without.escaped) {
            assertFalse(with.escaped, "the exception is missing in the application's log");
            assertEquals(without.pause, with.pause, "pause before the retry");
        }
        if (without.reachedSend && hasTransaction() && setUp.hasRelay(db())) {
            SendCells.arrives(without.committed("work"), with);
        } else if (without.reachedSend && service == Attribute.SECOND_MANAGER) { // the row is in the transaction of the record
            SendCells.arrives(without.acknowledged, with);
        } else if (without.reachedSend) {
            SendCells.refused(hasTransaction() ? Refusal.NO_RELAY : Refusal.NO_TRANSACTION).apply(without, with);
        }
    }

    private List<String> reply(Trace trace) {
        return listener.kind() == Kind.REPLY ? List.of("reply " + trace.id) : List.of();
    }
}
