package io.metaq.xa;

import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.transaction.xa.XAException;
import javax.transaction.xa.Xid;
import org.jspecify.annotations.Nullable;

/** An XID that compares by value. Its text is the one of the protocol and of {@code metaq txn}. */
final class BranchId implements Xid {
    private static final Pattern TEXT = Pattern.compile("(-?\\d{1,10}):((?:[0-9a-f]{2}){1,64}):((?:[0-9a-f]{2}){0,64})");
    private static final int NULL_FORMAT = -1;

    private final int format;
    private final byte[] global;
    private final byte[] qualifier;
    private final String text;

    private BranchId(int format, byte[] global, byte[] qualifier) {
        this.format = format;
        this.global = global;
        this.qualifier = qualifier;
        this.text = format + ":" + hex(global) + ":" + hex(qualifier);
    }

    static BranchId of(@Nullable Xid xid) throws XAException {
        if (xid == null || xid.getFormatId() == NULL_FORMAT) {
            throw Errors.of(XAException.XAER_INVAL, "the XID is null");
        }
        byte[] global = xid.getGlobalTransactionId();
        byte[] qualifier = xid.getBranchQualifier();
        if (global == null || global.length == 0 || global.length > MAXGTRIDSIZE || qualifier != null && qualifier.length > MAXBQUALSIZE) {
            throw Errors.of(XAException.XAER_INVAL, "an XID needs a global ID of 1 to 64 bytes and a qualifier of up to 64");
        }
        return new BranchId(xid.getFormatId(), global.clone(), qualifier == null ? new byte[0] : qualifier.clone());
    }

    static BranchId parse(String text) {
        Matcher parts = TEXT.matcher(text);
        if (!parts.matches()) {
            throw new IllegalArgumentException("not an XID: " + text);
        }
        return new BranchId(Integer.parseInt(parts.group(1)), bytes(parts.group(2)), bytes(parts.group(3)));
    }

    private static String hex(byte[] bytes) {
        StringBuilder hex = new StringBuilder(2 * bytes.length);
        for (byte b : bytes) {
            hex.append(Character.forDigit(b >> 4 & 15, 16)).append(Character.forDigit(b & 15, 16));
        }
        return hex.toString();
    }

    private static byte[] bytes(String hex) {
        byte[] bytes = new byte[hex.length() / 2];
        for (int i = 0; i < bytes.length; i++) {
            bytes[i] = (byte) Integer.parseInt(hex, 2 * i, 2 * i + 2, 16);
        }
        return bytes;
    }

    @Override
    public int getFormatId() {
        return format;
    }

    @Override
    public byte[] getGlobalTransactionId() {
        return global.clone();
    }

    @Override
    public byte[] getBranchQualifier() {
        return qualifier.clone();
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof BranchId && text.equals(((BranchId) other).text);
    }

    @Override
    public int hashCode() {
        return text.hashCode();
    }

    @Override
    public String toString() {
        return text;
    }
}
