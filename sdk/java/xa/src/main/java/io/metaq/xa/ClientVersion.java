package io.metaq.xa;

import org.apache.rocketmq.common.MQVersion;

/** Compares the official client on the class path with the one whose internals this library calls. */
final class ClientVersion {
    private static final String OLDEST = "V5_1_4";

    private ClientVersion() {
    }

    /** Fails for a client that would otherwise cause a LinkageError in the middle of a transaction. */
    static void check() {
        String found = MQVersion.getVersionDesc(MQVersion.CURRENT_VERSION);
        try {
            if (MQVersion.CURRENT_VERSION >= MQVersion.Version.valueOf(OLDEST).ordinal()) {
                return;
            }
        } catch (IllegalArgumentException e) {
            // An old client may not know the name.
        }
        throw new IllegalStateException("the class path has rocketmq-client " + dotted(found) + ", and metaq-xa needs " + dotted(OLDEST)
            + " or newer: raise the version of org.apache.rocketmq:rocketmq-client");
    }

    private static String dotted(String version) {
        return version.substring(1).replace('_', '.');
    }
}
