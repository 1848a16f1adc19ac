package io.metaq.spring;

import io.metaq.OnceKey;
import java.util.Base64;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.data.redis.core.StringRedisTemplate;

/** Keeps replies in Redis, in Base64, as long as the records of their requests. */
final class RedisReplies implements PlainRecorder.Replies {
    private static final Logger LOG = LoggerFactory.getLogger(RedisReplies.class);

    private final StringRedisTemplate redis;
    private final MetaQProperties.OnceSettings settings;

    RedisReplies(StringRedisTemplate redis, MetaQProperties.OnceSettings settings) {
        this.redis = redis;
        this.settings = settings;
    }

    @Override
    public void save(OnceKey key, byte[] reply) {
        try {
            redis.opsForValue().set(name(key), Base64.getEncoder().encodeToString(reply), settings.getKeep());
        } catch (RuntimeException e) { // a failure would repeat the work
            LOG.warn("Redis has not stored {}, so a duplicate of the request gets no reply", name(key), e);
        }
    }

    @Override
    public byte @Nullable [] load(OnceKey key) {
        String reply = redis.opsForValue().get(name(key));
        return reply == null ? null : Base64.getDecoder().decode(reply);
    }

    private String name(OnceKey key) {
        return settings.getPrefix() + "@reply/" + key.own();
    }
}
