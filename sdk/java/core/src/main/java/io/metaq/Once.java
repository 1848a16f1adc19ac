package io.metaq;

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
     * Runs the work in one call for the keys that have no record, and records those that have succeeded. After an exception none is recorded.
     *
     * @param keys of different messages
     * @return how many keys were recorded
     */
    default int runBatch(List<OnceKey> keys, BatchWork work) {
        return new NestedRuns(this, keys, work).run();
    }

    /** The work for several messages. */
    interface BatchWork {
        /**
         * Processes messages in order.
         *
         * @param fresh the indexes of the keys that have no record; never empty
         * @return how many of those have succeeded, counted from the first
         */
        int run(List<Integer> fresh);
    }
}
