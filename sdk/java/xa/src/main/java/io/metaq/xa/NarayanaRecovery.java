package io.metaq.xa;

import com.arjuna.ats.jta.recovery.XAResourceRecoveryHelper;
import javax.transaction.xa.XAException;
import javax.transaction.xa.XAResource;

/** Shows Narayana's recovery all shards. Add it to the XARecoveryModule. */
public final class NarayanaRecovery implements XAResourceRecoveryHelper {
    private final ClusterResource cluster;

    /** Recovers through a client, which must stay open while the recovery manager runs. */
    public NarayanaRecovery(MetaQXa client) {
        cluster = client.recovery;
    }

    @Override
    public boolean initialise(String parameters) {
        return true;
    }

    /** Returns a resource for each shard, so that one that is down does not hold up the others. */
    @Override
    public XAResource[] getXAResources() throws XAException {
        return cluster.shards().toArray(new XAResource[0]);
    }
}
