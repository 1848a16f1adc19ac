package metaq.matrix;

import org.springframework.transaction.event.TransactionPhase;
import org.springframework.transaction.event.TransactionalEventListener;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The callbacks at the end of a transaction. */
enum Phase {
    BEFORE_COMMIT, BEFORE_COMPLETION, EVENT_BEFORE_COMMIT, AFTER_COMMIT, AFTER_COMPLETION, EVENT_AFTER_COMMIT, EVENT_AFTER_ROLLBACK, EVENT_AFTER_COMPLETION;

    boolean isAfter() {
        return compareTo(AFTER_COMMIT) >= 0;
    }

    void schedule(App app, Runnable code) {
        Callback callback = new Callback(this, code);
        if (name().startsWith("EVENT")) {
            app.context.publishEvent(callback);
        } else {
            TransactionSynchronizationManager.registerSynchronization(callback);
        }
    }

    record Callback(Phase phase, Runnable code) implements TransactionSynchronization {
        void at(Phase now) {
            if (now == phase) {
                code.run();
            }
        }

        @Override
        public void beforeCommit(boolean readOnly) {
            at(BEFORE_COMMIT);
        }

        @Override
        public void beforeCompletion() {
            at(BEFORE_COMPLETION);
        }

        @Override
        public void afterCommit() {
            at(AFTER_COMMIT);
        }

        @Override
        public void afterCompletion(int status) {
            at(AFTER_COMPLETION);
        }
    }

    static class Events {
        @TransactionalEventListener(phase = TransactionPhase.BEFORE_COMMIT)
        void committing(Callback callback) {
            callback.at(EVENT_BEFORE_COMMIT);
        }

        @TransactionalEventListener
        void committed(Callback callback) {
            callback.at(EVENT_AFTER_COMMIT);
        }

        @TransactionalEventListener(phase = TransactionPhase.AFTER_ROLLBACK)
        void rolledBack(Callback callback) {
            callback.at(EVENT_AFTER_ROLLBACK);
        }

        @TransactionalEventListener(phase = TransactionPhase.AFTER_COMPLETION)
        void completed(Callback callback) {
            callback.at(EVENT_AFTER_COMPLETION);
        }
    }
}
