package io.metaq;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/** Builds batches and scoped keys from {@link Once#run}: one call is nested in the other for each record, and the innermost does the work. */
final class NestedRuns {
    private final Once once;
    private final List<OnceKey> keys;
    private final Once.BatchWork work;
    private final List<Integer> fresh = new ArrayList<>();
    private final Set<String> claimed = new HashSet<>(); // two topics of one batch may share NAME/KEY
    private int next;
    private int succeeded;

    NestedRuns(Once once, List<OnceKey> keys, Once.BatchWork work) {
        this.once = once;
        this.keys = keys;
        this.work = work;
    }

    int run() {
        while (next < keys.size()) {
            int position = fresh.size();
            try {
                claim(keys.get(next++), () -> {
                    fresh.add(next - 1);
                    if (run() <= position) {
                        throw new NotRecorded();
                    }
                });
            } catch (NotRecorded e) {
                return succeeded;
            }
            if (fresh.size() > position) {
                return succeeded;
            }
        }
        succeeded = fresh.isEmpty() ? 0 : work.run(fresh);
        return succeeded;
    }

    private void claim(OnceKey key, Runnable inner) {
        if (!key.isScoped() || claimed.contains(key.toString())) {
            record(key.own(), inner);
            return;
        }
        boolean first = record(key, () -> {
            claimed.add(key.toString());
            record(key.own(), inner);
            record(key.marker(), () -> { });
        });
        if (!first && isRecorded(key.marker())) {
            record(key.own(), inner);
        }
    }

    private boolean isRecorded(OnceKey key) {
        try {
            return !record(key, () -> {
                throw new NotRecorded();
            });
        } catch (NotRecorded e) {
            return false;
        }
    }

    private boolean record(OnceKey key, Runnable inner) {
        return once.run(key.name(), key.key(), inner);
    }

    /** Ends a call without a record. */
    private static final class NotRecorded extends RuntimeException {
        private static final long serialVersionUID = 1;

        NotRecorded() {
            super(null, null, false, false);
        }
    }
}
