package io.metaq.spring;

import org.springframework.transaction.interceptor.TransactionInterceptor;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionSynchronizationUtils;
import org.springframework.transaction.support.TransactionTemplate;

/** Whether the thread's transaction has ended. Spring reports an active transaction until its last callback returns, so the stack is read. */
enum TransactionPhase {
    /** The thread is in no callback of an ended transaction. */
    OPEN,
    /** The thread is in afterCommit or afterCompletion. */
    ENDED,
    /** Such a callback has called transactional code, which has begun a new transaction or joined the ended one. */
    ENDED_OR_NEW;

    static TransactionPhase current() {
        StackTraceElement[] frames = new Throwable().getStackTrace();
        boolean nested = false;
        for (int i = 1; i < frames.length; i++) {
            String type = frames[i].getClassName();
            if (type.equals(TransactionSynchronizationUtils.class.getName()) && frames[i].getMethodName().startsWith("invokeAfter")) {
                boolean sameScope = !TransactionSynchronizationManager.isSynchronizationActive() || !nested && isRegistered(frames[i - 1].getClassName());
                return sameScope ? ENDED : ENDED_OR_NEW;
            }
            nested |= type.equals(TransactionTemplate.class.getName()) || type.equals(TransactionInterceptor.class.getName());
        }
        return OPEN;
    }

    /** A new transaction suspends the callbacks of the ended one. */
    private static boolean isRegistered(String callbackClass) {
        for (TransactionSynchronization callback : TransactionSynchronizationManager.getSynchronizations()) {
            for (Class<?> type = callback.getClass(); type != null; type = type.getSuperclass()) {
                if (type.getName().equals(callbackClass)) {
                    return true;
                }
            }
        }
        return false;
    }
}
