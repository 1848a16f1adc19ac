package io.metaq.redis;

import io.metaq.MetaQException;
import io.metaq.Once;
import io.metaq.OnceKey;
import io.metaq.Retry;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Remembers done work in Redis, with the keys and values of the Go package dedupredis. A lease keeps others away while the work runs.
 * A crash between the work and its record repeats the work.
 */
public final class RedisOnce implements Once {
    private static final Logger LOG = LoggerFactory.getLogger(RedisOnce.class);
    private static final long MINE = 0;
    private static final long DONE = 1;

    // A value is "done", or HOLDER@MILLISECONDS. If more than that is left of a lease, the clock was set back.
    private static final String CLAIM = "local has = redis.call('GET', KEYS[1])\n"
        + "if has == 'done' then return 1 end\n"
        + "local holder, lease = string.match(has or '', '^(.*)@(%d+)$')\n"
        + "if has and (holder or has) ~= ARGV[1] then\n"
        + "  if lease and redis.call('PTTL', KEYS[1]) > tonumber(lease) then redis.call('PEXPIRE', KEYS[1], lease) end\n"
        + "  return 2\n"
        + "end\n"
        + "redis.call('SET', KEYS[1], ARGV[1] .. '@' .. ARGV[2], 'PX', ARGV[2])\n"
        + "return 0";
    private static final String RENEW = "if redis.call('GET', KEYS[1]) ~= ARGV[1] .. '@' .. ARGV[2] then return 0 end\n"
        + "return redis.call('PEXPIRE', KEYS[1], ARGV[2])";
    private static final String FINISH = "redis.call('SET', KEYS[1], 'done', 'PX', ARGV[1]) return 0";
    private static final String IS_DONE = "return redis.call('GET', KEYS[1]) == 'done' and 1 or 0";
    private static final String RELEASE = "if redis.call('GET', KEYS[1]) ~= ARGV[1] .. '@' .. ARGV[2] then return 0 end\n"
        + "return redis.call('DEL', KEYS[1])";

    private final RedisScripts redis;
    private final String prefix;
    private final Duration keep;
    private final Duration lease;
    private final ScheduledThreadPoolExecutor renewals = new ScheduledThreadPoolExecutor(1, task -> {
        Thread thread = new Thread(task, "metaq-lease-renewal");
        thread.setDaemon(true);
        return thread;
    });

    /** With the prefix metaq:dedup:, records for a week, and leases of 30 seconds. */
    public RedisOnce(RedisScripts redis) {
        this(redis, "metaq:dedup:", Duration.ofDays(7), Duration.ofSeconds(30));
    }

    /** With a prefix of the keys, the time for which records are kept, and the time for which the work of a dead consumer stays claimed. */
    public RedisOnce(RedisScripts redis, String prefix, Duration keep, Duration lease) {
        if (keep.toMillis() < 1 || lease.toMillis() < 10) {
            throw new IllegalArgumentException("keep is " + keep + " and lease is " + lease + ": they are at least 1 ms and 10 ms");
        }
        this.redis = redis;
        this.prefix = prefix;
        this.keep = keep;
        this.lease = lease;
        renewals.setRemoveOnCancelPolicy(true);
        renewals.setKeepAliveTime(1, TimeUnit.MINUTES);
        renewals.allowCoreThreadTimeOut(true); // so there is nothing to close
    }

    @Override
    public boolean run(String name, String key, Runnable work) {
        return runBatch(Collections.singletonList(OnceKey.of(name, key)), fresh -> {
            work.run();
            return 1;
        }) > 0;
    }

    @Override
    public int runBatch(List<OnceKey> keys, BatchWork work) {
        Leases leases = new Leases();
        long period = lease.toMillis() / 3;
        ScheduledFuture<?> renewal = renewals.scheduleWithFixedDelay(() -> leases.updateAll(RENEW), period, period, TimeUnit.MILLISECONDS);
        try {
            List<Integer> fresh = IntStream.range(0, keys.size()).filter(i -> leases.claim(keys.get(i))).boxed().collect(Collectors.toList());
            int succeeded = fresh.isEmpty() ? 0 : work.run(fresh);
            fresh.subList(0, succeeded).forEach(i -> leases.finish(keys.get(i)));
            return succeeded;
        } finally {
            renewal.cancel(false);
            leases.updateAll(RELEASE);
        }
    }

    private long ask(String script, OnceKey key, String... arguments) {
        try {
            return redis.run(script, prefix + key, arguments);
        } catch (RuntimeException e) {
            throw new MetaQException("Redis cannot tell whether the message was processed; check that it runs, and its address: " + e, e);
        }
    }

    /** The keys in Redis that one call holds. */
    private final class Leases {
        private final String[] holder = {UUID.randomUUID().toString(), Long.toString(lease.toMillis())};
        private final Set<String> held = ConcurrentHashMap.newKeySet();

        /** The result is false if the message was processed. */
        boolean claim(OnceKey key) {
            long state = ask(CLAIM, key, holder);
            if (state == MINE) {
                held.add(prefix + key);
            } else if (state != DONE) {
                throw Retry.after(lease);
            }
            return key.isScoped() ? (state == MINE || ask(IS_DONE, key.marker()) == 1) && claim(key.own()) : state == MINE;
        }

        /** The marker is written before NAME/KEY, and expires after it. Without the marker, NAME/KEY would count for all topics. */
        void finish(OnceKey key) {
            if (key.isScoped()) {
                finish(key.own());
            }
            if (held.contains(prefix + key) && (!key.isScoped() || update(FINISH, prefix + key.marker(), Long.toString(keep.plus(lease).toMillis())))) {
                held.remove(prefix + key);
                update(FINISH, prefix + key, Long.toString(keep.toMillis()));
            }
        }

        void updateAll(String script) {
            held.forEach(key -> update(script, key, holder));
        }
    }

    /** A failure changes nothing about the work, so it is only logged. */
    private boolean update(String script, String key, String... arguments) {
        try {
            redis.run(script, key, arguments);
            return true;
        } catch (RuntimeException e) {
            LOG.warn("Redis has not updated {}: a duplicate of the message may be processed again, or wait for the lease", key, e);
            return false;
        }
    }
}
