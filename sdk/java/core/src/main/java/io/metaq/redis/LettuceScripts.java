package io.metaq.redis;

import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.api.sync.RedisScriptingCommands;

/** Runs scripts with io.lettuce:lettuce-core, on one server or a cluster. */
public final class LettuceScripts implements RedisScripts {
    private final RedisScriptingCommands<String, String> commands;

    /** Uses the commands of a connection, as from {@code connection.sync()}. The caller closes the connection. */
    public LettuceScripts(RedisScriptingCommands<String, String> commands) {
        this.commands = commands;
    }

    @Override
    public long run(String script, String key, String... arguments) {
        return commands.<Long>eval(script, ScriptOutputType.INTEGER, new String[] {key}, arguments);
    }
}
