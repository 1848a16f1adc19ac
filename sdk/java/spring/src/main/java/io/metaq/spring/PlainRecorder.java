package io.metaq.spring;

import io.metaq.Once;
import io.metaq.OnceKey;
import org.jspecify.annotations.Nullable;

/** Records messages after the listener has returned, in Redis or in the application's own store. */
final class PlainRecorder implements Recorder {
    private final Once once;
    private final @Nullable Replies available;
    private @Nullable Replies replies;

    PlainRecorder(Once once, @Nullable Replies available) {
        this.once = once;
        this.available = available;
    }

    @Override
    public void record(OnceCall call, Once.BatchWork work) {
        int recorded = once.runBatch(call.keys, fresh -> {
            int succeeded = work.run(fresh);
            if (replies != null && call.reply != null) {
                replies.save(call.keys.get(0), call.reply);
            }
            return succeeded;
        });
        call.committed += recorded;
        call.duplicate = recorded == 0;
        if (call.duplicate && replies != null) {
            call.reply = replies.load(call.keys.get(0));
        }
    }

    @Override
    public boolean keepReplies() {
        replies = available;
        return replies != null;
    }

    interface Replies {
        void save(OnceKey key, byte[] reply);

        byte @Nullable [] load(OnceKey key);
    }
}
