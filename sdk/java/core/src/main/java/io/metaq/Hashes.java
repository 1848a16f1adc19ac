package io.metaq;

import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;

/**
 * SHA-256 as the stored formats write it.
 *
 * <p><b>Internal.</b> The class is public because other packages of these libraries use it. Applications do not need it.
 */
public final class Hashes {
    private Hashes() {
    }

    /** Returns the hash of the text's UTF-8 bytes, as 64 hexadecimal digits in lower case. */
    public static String sha256(String text) {
        try {
            return String.format("%064x", new BigInteger(1, MessageDigest.getInstance("SHA-256").digest(text.getBytes(StandardCharsets.UTF_8))));
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException(e); // every JVM has it
        }
    }
}
