package io.metaq.xa;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import javax.transaction.xa.XAException;
import javax.transaction.xa.XAResource;
import javax.transaction.xa.Xid;
import org.jspecify.annotations.Nullable;

/** The work of one transaction on one shard. The broker hears of it with the prepare or the one-phase commit. */
final class Branch extends Resource {
    private enum State {
        NEW, ACTIVE, IDLE, FAILED,
        /** The work was sent, and no result has come. */
        IN_DOUBT,
        /** The broker has taken the work, and alone knows the state from then on. */
        STORED,
        /** Ended without a trace at the broker. */
        DROPPED
    }

    private final ShardResource shard;
    private final ClusterResource recovery;
    private final String producerGroup;
    private final Consumer<Receipt> release;
    private final List<byte[]> items = new ArrayList<>();
    private final List<Receipt> receipts = new ArrayList<>();
    private long size;
    private State state = State.NEW;
    private @Nullable BranchId id;

    Branch(ClusterResource recovery, String shard, String producerGroup, Consumer<Receipt> release) {
        this.shard = new ShardResource(recovery.cluster, shard);
        this.recovery = recovery;
        this.producerGroup = producerGroup;
        this.release = release;
    }

    synchronized void add(byte[] item) {
        if (state != State.ACTIVE && state != State.IDLE) { // some managers do not start a branch again when they resume its transaction
            throw new MetaQException("the transaction has ended", null);
        }
        items.add(item);
        size += item.length;
    }

    synchronized void add(List<Receipt> received) {
        received.forEach(receipt -> add(Wire.receipt(receipt)));
        receipts.addAll(received);
    }

    @Override
    public synchronized void start(Xid xid, int flags) throws XAException {
        if (flags == TMNOFLAGS) {
            BranchId given = BranchId.of(xid);
            if (state != State.NEW) {
                throw Errors.of(given.equals(id) ? XAException.XAER_DUPID : XAException.XAER_PROTO, "the branch was started before");
            }
            id = given;
        } else if (flags == TMJOIN || flags == TMRESUME) {
            requireOpen(xid);
        } else {
            throw Errors.of(XAException.XAER_INVAL, "start does not take the flags " + flags);
        }
        state = State.ACTIVE;
    }

    @Override
    public synchronized void end(Xid xid, int flags) throws XAException {
        if (flags != TMSUCCESS && flags != TMSUSPEND && flags != TMFAIL) {
            throw Errors.of(XAException.XAER_INVAL, "end does not take the flags " + flags);
        }
        requireOpen(xid);
        state = flags == TMFAIL ? State.FAILED : State.IDLE;
    }

    @Override
    public synchronized int prepare(Xid xid) throws XAException {
        return store(xid, false) ? XA_OK : XA_RDONLY;
    }

    @Override
    public synchronized void commit(Xid xid, boolean onePhase) throws XAException {
        if (onePhase) {
            store(xid, true);
            return;
        }
        requireOwn(xid);
        if (state != State.STORED) {
            throw Errors.of(state == State.DROPPED ? XAException.XAER_NOTA : XAException.XAER_PROTO, "the branch is not prepared");
        }
        shard.commit(xid, false);
    }

    @Override
    public synchronized void rollback(Xid xid) throws XAException {
        requireOwn(xid);
        if (state == State.STORED) {
            shard.rollback(xid);
            return;
        }
        if (state == State.IN_DOUBT) {
            revoke(xid);
        }
        drop();
    }

    /** Sends the work, and returns whether there was any. */
    private boolean store(Xid xid, boolean commit) throws XAException {
        requireOwn(xid);
        if (state == State.FAILED) {
            drop();
        }
        requireOpen(xid);
        if (size > Wire.MAX_BODY) {
            drop();
            throw Errors.of(XAException.XA_RBOTHER, "the branch has " + size + " bytes, more than a request can carry");
        }
        if (items.isEmpty()) {
            drop();
            return false;
        }
        Call call = commit ? shard.call(Wire.COMMIT, xid).with("onePhase", true) : shard.call(Wire.PREPARE, xid);
        state = State.IN_DOUBT;
        try {
            call.with("producerGroup", producerGroup).withBody(Wire.join(items)).run();
        } catch (XAException e) {
            settle(xid, e, call.wasRepeated(), commit);
        }
        state = State.STORED;
        items.clear();
        receipts.clear();
        return true;
    }

    /** Throws the failure of a prepare or one-phase commit, unless an earlier attempt turns out to have committed. */
    private void settle(Xid xid, XAException failure, boolean repeated, boolean commit) throws XAException {
        if (Errors.isRollback(failure)) {
            if (repeated) {
                try {
                    revoke(xid);
                } catch (XAException e) {
                    if (commit && e.errorCode == XAException.XAER_PROTO) {
                        return;
                    }
                    e.addSuppressed(failure);
                    throw e;
                }
            }
            drop();
            shard.cluster.expireRoutes(); // the shard may have lost the topic
        } else if (failure.errorCode == XAException.XAER_DUPID || failure.errorCode == XAException.XAER_INVAL) {
            drop(); // the manager's rollback must not end the other branch with this XID
        }
        throw failure;
    }

    /** Rolls back work that may or may not have arrived. The broker remembers that, and refuses it if it comes later. */
    private void revoke(Xid xid) throws XAException {
        try {
            shard.rollback(xid);
        } catch (XAException e) {
            if (e.errorCode != XAException.XAER_NOTA) {
                throw e;
            }
        }
    }

    private void drop() {
        state = State.DROPPED;
        receipts.forEach(release);
        receipts.clear();
        items.clear();
    }

    private void requireOwn(Xid xid) throws XAException {
        if (!BranchId.of(xid).equals(id)) {
            throw Errors.of(XAException.XAER_NOTA, "this resource has the branch " + id);
        }
    }

    private void requireOpen(Xid xid) throws XAException {
        requireOwn(xid);
        if (state == State.FAILED || state == State.DROPPED) {
            throw Errors.of(XAException.XA_RBROLLBACK, "the branch has failed or was rolled back");
        }
        if (state == State.IN_DOUBT || state == State.STORED) {
            throw Errors.of(XAException.XAER_PROTO, "the branch was prepared or committed before");
        }
    }

    @Override
    public void forget(Xid xid) throws XAException {
        shard.forget(xid);
    }

    @Override
    List<BranchId> list() throws XAException {
        return shard.list();
    }

    /** Branches never join, as each has its own buffer. Atomikos asks which resource recovers this one. */
    @Override
    public boolean isSameRM(XAResource other) {
        return other == this || other == recovery;
    }

    @Override
    public String toString() {
        return shard.toString();
    }
}
