package io.metaq.spring;

import io.metaq.MetaQException;
import io.metaq.Once;
import io.metaq.jdbc.JdbcOnce;
import java.sql.Connection;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.function.BooleanSupplier;
import java.util.function.IntSupplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Records the messages of a listener in the transaction of its work. */
final class JdbcRecorder implements Recorder {
    private final JdbcOnce store;
    private final @Nullable JdbcOnce earlierStore;
    private final ListenerTransactions transactions;
    private final boolean joinsListener;
    private final Semaphore permits;
    private final BooleanSupplier prepareReplies;
    private boolean keepsReplies;

    /** The earlier store is the main database, in which earlier releases kept the records of listeners with another manager. */
    JdbcRecorder(JdbcOnce store, @Nullable JdbcOnce earlierStore, ListenerTransactions transactions, boolean joinsListener, Semaphore permits,
        BooleanSupplier prepareReplies) {
        this.store = store;
        this.earlierStore = earlierStore;
        this.transactions = transactions;
        this.joinsListener = joinsListener;
        this.permits = permits;
        this.prepareReplies = prepareReplies;
    }

    @Override
    public boolean joinsListener() {
        return joinsListener;
    }

    @Override
    public boolean isCommitPending() {
        return TransactionSynchronizationManager.isActualTransactionActive();
    }

    @Override
    public boolean keepReplies() {
        keepsReplies = prepareReplies.getAsBoolean();
        return keepsReplies;
    }

    @Override
    public int admit(IntSupplier delivery) {
        permits.acquireUninterruptibly();
        try {
            store.deleteExpired(); // the timer does not reach the database of a tenant that only this thread has chosen
            return delivery.getAsInt();
        } finally {
            permits.release();
        }
    }

    @Override
    public void record(OnceCall call, Once.BatchWork work) {
        List<Integer> open = IntStream.range(0, call.keys.size()).filter(i -> earlierStore == null || !earlierStore.isRecorded(call.keys.get(i)))
            .boxed().collect(Collectors.toList());
        transactions.run(connection -> {
            Completion completion = new Completion(call);
            try {
                JdbcOnce.Claim claim = store.claim(connection, open.stream().map(call.keys::get).collect(Collectors.toList()));
                call.duplicate = claim.fresh().isEmpty();
                if (call.duplicate) {
                    call.reply = keepsReplies ? store.replies().load(connection, call.keys.get(0)) : null;
                    completion.claim = claim;
                } else {
                    List<Integer> fresh = claim.fresh().stream().map(open::get).collect(Collectors.toList());
                    process(connection, claim, completion, () -> work.run(fresh));
                }
            } finally { // registered last, so that the check follows the listener's own callbacks
                TransactionSynchronizationManager.registerSynchronization(completion);
            }
        });
    }

    private void process(Connection connection, JdbcOnce.Claim claim, Completion completion, IntSupplier work) {
        int succeeded;
        try {
            succeeded = transactions.callListener(work);
        } catch (Throwable e) { // the rollback rules may commit the work; the message must reach the listener again all the same
            try {
                claim.keepFirst(0);
                completion.claim = claim;
            } catch (MetaQException ended) {
                e.addSuppressed(ended);
                completion.problem = e;
            }
            throw e;
        }
        claim.keepFirst(succeeded);
        if (keepsReplies && completion.call.reply != null) {
            try {
                store.replies().save(connection, completion.call.keys.get(0), completion.call.reply);
            } catch (MetaQException e) {
                claim.verify(); // it names the cause if the transaction had failed before
                throw e;
            }
        }
        completion.claim = claim;
        completion.succeeded = succeeded;
    }

    /** Lets a transaction commit only with the right records, and tells the call whether it has. */
    private static final class Completion implements TransactionSynchronization {
        final OnceCall call;
        JdbcOnce.@Nullable Claim claim; // null until the records match the work
        @Nullable Throwable problem;
        int succeeded;

        Completion(OnceCall call) {
            this.call = call;
        }

        @Override
        public void beforeCommit(boolean readOnly) {
            if (problem instanceof RuntimeException) {
                throw (RuntimeException) problem;
            }
            if (claim == null) {
                throw new MetaQException("the transaction is rolled back, because the database has refused a change to the record of @ProcessOnce", problem);
            }
            claim.verify();
        }

        @Override
        public void afterCompletion(int status) {
            if (status == STATUS_COMMITTED) {
                call.committed += succeeded;
            }
        }
    }
}
