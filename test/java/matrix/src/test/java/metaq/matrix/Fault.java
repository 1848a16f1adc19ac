package metaq.matrix;

import java.io.IOException;
import java.util.concurrent.CancellationException;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.interceptor.TransactionAspectSupport;
import org.springframework.transaction.support.TransactionTemplate;

/** What goes wrong in the first delivery of a message, after the listener has written its row. */
enum Fault {
    NO_FAULT, UNCHECKED, CHECKED, ERROR,
    /** With JPA it is the flush of the commit that fails. */
    SQL_ERROR,
    SWALLOWED_SQL_ERROR, ROLLBACK_ONLY, SWALLOWED_ROLLBACK, FAILING_AFTER_COMMIT;

    void happen(App app, Store store, Trace trace) {
        switch (this) {
            case UNCHECKED -> throw new CancellationException();
            case CHECKED -> Fault.<RuntimeException>throwUndeclared(new IOException());
            case ERROR -> throw new LinkageError();
            case SQL_ERROR -> store.violateKey();
            case SWALLOWED_SQL_ERROR -> trace.attempt(() -> {
                store.violateKey();
                store.flush();
            });
            case ROLLBACK_ONLY -> TransactionAspectSupport.currentTransactionStatus().setRollbackOnly();
            case SWALLOWED_ROLLBACK -> new TransactionTemplate(store.manager).executeWithoutResult(TransactionStatus::setRollbackOnly);
            case FAILING_AFTER_COMMIT -> Phase.AFTER_COMMIT.schedule(app, () -> UNCHECKED.happen(app, store, trace));
            default -> { }
        }
    }

    /** As Kotlin and Lombok do. */
    @SuppressWarnings("unchecked")
    private static <T extends Throwable> void throwUndeclared(Throwable error) throws T {
        throw (T) error;
    }
}
