package example;

import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.metaq.junit.MetaQExtension;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.spring.support.DefaultRocketMQListenerContainer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;
import org.springframework.transaction.support.TransactionTemplate;

/** Runs the service with a real MetaQ, and with SQLite unless SHOP_DATABASE has the JDBC URL of an empty database. */
@SpringBootTest(properties = "shop.time-to-pay=1s")
@DirtiesContext
class OrdersTest {
    @RegisterExtension
    static MetaQExtension metaq = new MetaQExtension();

    @DynamicPropertySource
    static void connect(DynamicPropertyRegistry properties) {
        metaq.run("topic", "create", "order-events", "--dedup", "unique-key");
        metaq.run("topic", "create", "order-timeouts", "--dedup", "unique-key");
        properties.add("rocketmq.name-server", metaq::address);
    }

    @DynamicPropertySource
    static void chooseDatabase(DynamicPropertyRegistry properties) {
        String file = "jdbc:sqlite:target/" + UUID.randomUUID() + ".db?transaction_mode=immediate&busy_timeout=60000";
        properties.add("spring.datasource.url", () -> System.getenv().getOrDefault("SHOP_DATABASE", file));
    }

    @Test
    void anUnpaidOrderGivesItsItemBack(@Autowired Orders orders, @Autowired JdbcTemplate jdbc, @Autowired TransactionTemplate transactions) {
        transactions.executeWithoutResult(status -> {
            orders.place("paid", "lamp");
            orders.pay("paid");
        });
        orders.place("unpaid", "lamp");
        await().atMost(Duration.ofMinutes(2)).until(() -> jdbc.queryForObject("SELECT COUNT(*) FROM metaq_dedup", Integer.class) == 5);
        assertEquals(List.of("paid", "cancelled"), jdbc.queryForList("SELECT state FROM orders ORDER BY id", String.class));
        assertEquals(9, jdbc.queryForObject("SELECT available FROM stock", Integer.class));
    }

    @Test
    void theStockReadsInOrder(@Autowired List<DefaultRocketMQListenerContainer> containers) {
        assertEquals(List.of("stock"), containers.stream()
            .filter(container -> container.getConsumer().getMessageListener() instanceof MessageListenerOrderly)
            .map(DefaultRocketMQListenerContainer::getConsumerGroup).toList());
    }
}
