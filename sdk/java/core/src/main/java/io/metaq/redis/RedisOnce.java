package io.metaq.redis;

import io.metaq.MetaQException;
import io.metaq.Once;
import io.metaq.Retry;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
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
        String redisKey = prefix + name + "/" + key;
        String[] claim = {UUID.randomUUID().toString(), Long.toString(lease.toMillis())};
        long state;
        try {
            state = redis.run(CLAIM, redisKey, claim);
        } catch (RuntimeException e) {
            throw new MetaQException("Redis cannot tell whether the message was processed; check that it runs, and its address: " + e, e);
        }
        if (state == DONE) {
            return false;
        }
        if (state != MINE) {
            throw Retry.after(lease);
        }
        long period = lease.toMillis() / 3;
        ScheduledFuture<?> renewal = renewals.scheduleWithFixedDelay(() -> update(RENEW, redisKey, claim), period, period, TimeUnit.MILLISECONDS);
        boolean done = false;
        try {
            work.run();
            done = true;
        } finally {
            renewal.cancel(false);
            if (done) {
                update(FINISH, redisKey, Long.toString(keep.toMillis()));
            } else {
                update(RELEASE, redisKey, claim);
            }
        }
        return true;
    }

    /** A failure changes nothing about the work, so it is only logged. */
    private void update(String script, String key, String... arguments) {
        try {
            redis.run(script, key, arguments);
        } catch (RuntimeException e) {
            LOG.warn("Redis has not updated {}: a duplicate of the message may be processed again, or wait for the lease", key, e);
        }
    }
}
