package metaq.xa;

import com.arjuna.ats.arjuna.common.ObjectStoreEnvironmentBean;
import com.arjuna.ats.arjuna.common.RecoveryEnvironmentBean;
import com.arjuna.ats.arjuna.common.arjPropertyManager;
import com.arjuna.ats.arjuna.common.recoveryPropertyManager;
import com.arjuna.ats.arjuna.recovery.RecoveryManager;
import com.arjuna.ats.internal.arjuna.recovery.AtomicActionRecoveryModule;
import com.arjuna.ats.internal.arjuna.utils.UuidProcessId;
import com.arjuna.ats.internal.jta.recovery.arjunacore.JTAActionStatusServiceXAResourceOrphanFilter;
import com.arjuna.ats.internal.jta.recovery.arjunacore.JTANodeNameXAResourceOrphanFilter;
import com.arjuna.ats.internal.jta.recovery.arjunacore.JTATransactionLogXAResourceOrphanFilter;
import com.arjuna.ats.internal.jta.recovery.arjunacore.XARecoveryModule;
import com.arjuna.ats.jta.common.JTAEnvironmentBean;
import com.arjuna.ats.jta.common.jtaPropertyManager;
import com.arjuna.ats.jta.recovery.XAResourceRecoveryHelper;
import com.arjuna.common.internal.util.propertyservice.BeanPopulator;
import com.atomikos.datasource.xa.XATransactionalResource;
import com.atomikos.icatch.config.Configuration;
import com.atomikos.icatch.jta.UserTransactionManager;
import io.metaq.xa.AtomikosResource;
import io.metaq.xa.MetaQXa;
import io.metaq.xa.NarayanaRecovery;
import jakarta.transaction.TransactionManager;
import java.util.List;
import java.util.Map;
import javax.transaction.xa.XAResource;

/** Sets up the transaction managers. Their recovery runs every second, and is otherwise as in production. */
final class Managers {
    private static final String NODE = "bank";

    private Managers() {
    }

    static TransactionManager narayana(String logs) throws Exception {
        arjPropertyManager.getCoreEnvironmentBean().setNodeIdentifier(NODE);
        arjPropertyManager.getCoreEnvironmentBean().setProcessImplementationClassName(UuidProcessId.class.getName());
        arjPropertyManager.getCoordinatorEnvironmentBean().setTransactionStatusManagerEnable(false); // it would open a port
        BeanPopulator.getDefaultInstance(ObjectStoreEnvironmentBean.class).setObjectStoreDir(logs);
        for (String store : List.of("communicationStore", "stateStore")) {
            BeanPopulator.getNamedInstance(ObjectStoreEnvironmentBean.class, store).setObjectStoreDir(logs);
        }
        RecoveryEnvironmentBean recovery = recoveryPropertyManager.getRecoveryEnvironmentBean();
        recovery.setRecoveryListener(false);
        recovery.setPeriodicRecoveryPeriod(1);
        recovery.setRecoveryBackoffPeriod(1);
        recovery.setRecoveryModuleClassNames(List.of(AtomicActionRecoveryModule.class.getName(), XARecoveryModule.class.getName()));
        JTAEnvironmentBean jta = jtaPropertyManager.getJTAEnvironmentBean();
        jta.setXaRecoveryNodes(List.of(NODE));
        jta.setOrphanSafetyInterval(1000);
        jta.setXaResourceOrphanFilterClassNames(List.of(JTATransactionLogXAResourceOrphanFilter.class.getName(),
            JTANodeNameXAResourceOrphanFilter.class.getName(), JTAActionStatusServiceXAResourceOrphanFilter.class.getName()));
        return com.arjuna.ats.jta.TransactionManager.transactionManager();
    }

    static void recoverWithNarayana(MetaQXa metaq, String database) {
        RecoveryManager.manager();
        XARecoveryModule module = XARecoveryModule.getRegisteredXARecoveryModule();
        module.addXAResourceRecoveryHelper(new NarayanaRecovery(metaq));
        XAResource resource = Database.forRecovery(database);
        module.addXAResourceRecoveryHelper(new XAResourceRecoveryHelper() {
            @Override
            public boolean initialise(String parameters) {
                return true;
            }

            @Override
            public XAResource[] getXAResources() {
                return new XAResource[] {resource};
            }
        });
    }

    static UserTransactionManager atomikos(String logs) {
        Map.of("tm_unique_name", NODE, "log_base_dir", logs, "registered", "true", "recovery_delay", "1000",
                "max_timeout", "6000", "default_jta_timeout", "6000", "oltp_max_retries", "1", "oltp_retry_interval", "500")
            .forEach((name, value) -> System.setProperty("com.atomikos.icatch." + name, value));
        return new UserTransactionManager();
    }

    static void recoverWithAtomikos(UserTransactionManager manager, MetaQXa metaq, String database) throws Exception {
        Configuration.addResource(new AtomikosResource("metaq", metaq));
        Configuration.addResource(new XATransactionalResource("database") {
            @Override
            protected XAResource refreshXAConnection() {
                return Database.forRecovery(database);
            }

            @Override
            public boolean usesXAResource(XAResource resource) {
                return resource.toString().contains("PGXAConnection");
            }
        });
        manager.init();
    }
}
