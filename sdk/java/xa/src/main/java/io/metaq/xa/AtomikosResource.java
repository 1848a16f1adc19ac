package io.metaq.xa;

import com.atomikos.datasource.xa.XATransactionalResource;
import javax.transaction.xa.XAException;
import javax.transaction.xa.XAResource;

/** Stands for all shards in Atomikos, which enlists only what it can recover. Add it with {@code Configuration.addResource}. */
public final class AtomikosResource extends XATransactionalResource {
    private final XAResource cluster;

    /**
     * Recovers through a client, which must stay open while the transaction manager runs.
     *
     * @param name must be unique among the application's resources, and stay the same over restarts
     */
    public AtomikosResource(String name, MetaQXa client) {
        super(name);
        cluster = client.recoveryResource();
    }

    @Override
    protected XAResource refreshXAConnection() {
        return cluster;
    }

    @Override
    public boolean usesXAResource(XAResource resource) {
        try {
            return resource.isSameRM(cluster);
        } catch (XAException | ClassCastException e) { // some drivers can compare only their own resources
            return false;
        }
    }
}
