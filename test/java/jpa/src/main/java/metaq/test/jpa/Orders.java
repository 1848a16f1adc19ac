package metaq.test.jpa;

import io.metaq.spring.OutboxTemplate;
import jakarta.persistence.Entity;
import jakarta.persistence.EntityManager;
import jakarta.persistence.Id;
import jakarta.persistence.LockModeType;
import jakarta.persistence.PersistenceContext;
import jakarta.persistence.Table;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import org.apache.rocketmq.spring.support.RocketMQHeaders;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.messaging.Message;
import org.springframework.messaging.support.MessageBuilder;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;

/** Places orders. Hibernate writes the entities at the commit, after the row of the outbox. */
@Service
public class Orders {
    private static final int CUSTOMERS = 200;

    @PersistenceContext
    private EntityManager entities;
    private final OutboxTemplate outbox;
    private final String client;

    Orders(OutboxTemplate outbox, @Value("${spring.profiles.active}") String client) {
        this.outbox = outbox;
        this.client = client;
    }

    /**
     * An order is CUSTOMER NUMBER NONCE. A customer's numbers count up in the order of the commits. One in ten is rolled back.
     *
     * @return false if the quota is used up
     */
    @Transactional
    public boolean place() {
        Quota quota = entities.find(Quota.class, client);
        if (quota.remaining == 0) {
            return false;
        }
        Customer customer = entities.find(Customer.class, ThreadLocalRandom.current().nextInt(CUSTOMERS), LockModeType.PESSIMISTIC_WRITE);
        customer.placed++;
        String nonce = UUID.randomUUID().toString();
        Purchase order = new Purchase();
        order.body = customer.id + " " + customer.placed + " " + nonce;
        entities.persist(order);
        Message<String> message = MessageBuilder.withPayload(order.body).setHeader(RocketMQHeaders.KEYS, nonce).build();
        if (customer.id % 2 == 0) {
            outbox.sendOrderly("orders", message, "customer-" + customer.id);
        } else {
            outbox.send("orders", message);
        }
        int taken = entities.createQuery("UPDATE Quota SET remaining = remaining - 1 WHERE client = ?1 AND remaining > 0")
            .setParameter(1, client).executeUpdate();
        if (taken == 0 || ThreadLocalRandom.current().nextInt(10) == 0) {
            throw new RolledBack();
        }
        return true;
    }

    @Entity(name = "Quota")
    @Table(name = "quotas")
    static class Quota {
        @Id
        String client;
        int remaining;
    }

    @Entity
    @Table(name = "customers")
    static class Customer {
        @Id
        int id;
        int placed;
    }

    @Entity
    @Table(name = "orders")
    static class Purchase {
        @Id
        String body;
    }

    static final class RolledBack extends RuntimeException {
        private static final long serialVersionUID = 1;
    }
}
