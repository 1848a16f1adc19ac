package io.metaq.xa;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import jakarta.transaction.TransactionManager;
import java.lang.reflect.Proxy;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;

/** test/xa/run puts an old client on the class path for this test. */
@EnabledIfSystemProperty(named = "refused.client", matches = ".+")
class ClientVersionTest {
    @Test
    void theRefusalNamesBothVersions() {
        TransactionManager manager = (TransactionManager) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {TransactionManager.class},
            (self, method, arguments) -> null);
        String text = assertThrows(IllegalStateException.class, MetaQXa.builder("127.0.0.1:1", manager)::build).getMessage();
        assertTrue(text.contains("rocketmq-client " + System.getProperty("refused.client") + ", and metaq-xa needs 5.1.4 or newer"), text);
    }
}
