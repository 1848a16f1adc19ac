package io.metaq.redis;

/** Connects {@link RedisOnce} to a client for Redis. All threads may use an implementation. */
public interface RedisScripts {
    /**
     * Runs a Lua script as EVAL does, and returns its integer result. A failure is an unchecked exception of the client.
     *
     * @param script the source text
     * @param key the only key, KEYS[1]
     * @param arguments the values of ARGV
     */
    long run(String script, String key, String... arguments);
}
