package io.metaq;

import java.util.Collections;
import java.util.List;

/** Remembers which work is done. An implementation needs only {@link #run}, which must allow nested calls for other keys. */
public interface Once {
    /**
     * Runs the work unless it has succeeded before under this name and key. An exception of the work leaves it undone.
     *
     * @return false if the work was done already
     */
    boolean run(String name, String key, Runnable work);

    /**
     * Runs the work for the keys that have no record, and records those that have succeeded. The libraries' stores call the work once for all keys.
     * This default calls it for each key, until one fails.
     *
     * @param keys of different messages
     * @return how many keys were recorded
     */
    default int runBatch(List<OnceKey> keys, BatchWork work) {
        int recorded = 0;
        for (int i = 0; i < keys.size(); i++) {
            List<Integer> one = Collections.singletonList(i);
            recorded += keys.get(i).runIn(this, () -> work.run(one)) ? 1 : 0;
        }
        return recorded;
    }

    /** The work for several messages. */
    interface BatchWork {
        /**
         * Processes messages in order. It throws if none has succeeded.
         *
         * @param fresh the indexes of the keys that have no record; never empty
         * @return how many of those have succeeded, counted from the first
         */
        int run(List<Integer> fresh);
    }
}
