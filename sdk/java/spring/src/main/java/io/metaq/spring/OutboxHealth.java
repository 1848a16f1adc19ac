package io.metaq.spring;

import io.metaq.MetaQException;
import io.metaq.jdbc.Outbox;
import io.metaq.jdbc.OutboxStats;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** The state of an outbox at one moment. It is down if the table cannot be read, or a message waits too long. */
final class OutboxHealth {
    private final Map<String, Object> details = new LinkedHashMap<>();

    /** The outbox is null if the application has none. */
    OutboxHealth(@Nullable Outbox outbox, Duration maxAge) {
        if (outbox == null) {
            return;
        }
        try {
            OutboxStats stats = outbox.stats();
            details.put("waiting", stats.waiting());
            details.put("refused", stats.refused());
            details.put("oldestSeconds", stats.age().getSeconds());
            if (stats.age().compareTo(maxAge) > 0) {
                details.put("error", "a message has waited longer than metaq.outbox.max-age: see the column problem of the outbox");
            }
        } catch (MetaQException e) {
            details.put("error", e.getMessage());
        }
    }

    boolean isUp() {
        return !details.containsKey("error");
    }

    Map<String, Object> details() {
        return details;
    }
}
