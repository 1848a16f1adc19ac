package metaq.test;

import io.metaq.OutgoingMessage;
import io.metaq.Processor;
import io.metaq.Retry;
import io.metaq.Sender;
import io.metaq.jdbc.Database;
import io.metaq.jdbc.JdbcOnce;
import io.metaq.jdbc.Outbox;
import java.nio.charset.StandardCharsets;
import java.sql.SQLException;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;

/**
 * The application that test/cluster kills. Arguments: the role, classic or grpc, and a JDBC URL. A relay only sends. A shop places orders up to
 * the quota of its client, and books all orders as the group of that name. A plain shop does so without outbox and processing once.
 */
public final class Shop {
    private static final int CUSTOMERS = 200;
    private static final int WRITERS = 4;

    private final String client;
    private final Database database;
    private final Sender sender;
    private final Outbox outbox;

    private Shop(String client, Database database, Sender sender, Outbox outbox) {
        this.client = client;
        this.database = database;
        this.sender = sender;
        this.outbox = outbox;
    }

    public static void main(String[] args) throws Exception {
        Client client = Client.of(args[1], System.getenv("NAMESRV_ADDR"));
        Database database = Database.of(Sql.pool(args[2]));
        Sender sender = client.sender();
        Outbox outbox = Outbox.builder(database, sender).lease(Duration.ofSeconds(8)).pollInterval(Duration.ofMillis(100)).build().createTables();
        if ("relay".equals(args[0])) {
            outbox.start();
        } else {
            boolean wrapped = "shop".equals(args[0]);
            Shop shop = new Shop(args[1], database, sender, wrapped ? outbox : null);
            Processor processor = Processor.builder(args[1]).once(wrapped ? new JdbcOnce(database).createTables() : null).reportWith(sender).build();
            client.listen(processor, "orders", 1000, (body, properties) -> shop.book(new String(body, StandardCharsets.UTF_8)));
            for (int i = 0; i < WRITERS; i++) {
                new Thread(shop::placeOrders).start();
            }
        }
        System.out.println("ready");
        System.in.read();
    }

    private boolean book(String order) {
        try {
            database.transaction(c -> Sql.update(c, "INSERT INTO effects (client, body) VALUES ('" + client + "', '" + order + "')"));
            return true;
        } catch (SQLException e) {
            throw Retry.after(Duration.ofSeconds(1), e);
        }
    }

    private void placeOrders() {
        while (true) {
            try {
                placeOrder();
            } catch (Idle | SQLException e) {
                LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(100));
            } catch (RolledBack e) {
                continue;
            } catch (RuntimeException e) {
                System.err.println(e);
            }
        }
    }

    /** An order is CUSTOMER NUMBER NONCE. A customer's numbers count up in the order of the commits. One in ten is rolled back. */
    private void placeOrder() throws SQLException {
        int customer = ThreadLocalRandom.current().nextInt(CUSTOMERS);
        AtomicReference<OutgoingMessage> message = new AtomicReference<>();
        database.transaction(c -> {
            if (Sql.number(c, "SELECT remaining FROM quotas WHERE client = '" + client + "'") == 0) {
                throw new Idle();
            }
            Sql.update(c, "UPDATE customers SET placed = placed + 1 WHERE id = " + customer);
            String order = customer + " " + Sql.number(c, "SELECT placed FROM customers WHERE id = " + customer) + " " + UUID.randomUUID();
            Sql.update(c, "INSERT INTO orders VALUES ('" + order + "')");
            // Odd customers have no order key, so that their messages go by their IDs.
            message.set(OutgoingMessage.builder("orders", order).orderKey(customer % 2 == 0 ? "customer-" + customer : null).build());
            if (outbox != null) {
                outbox.send(message.get());
            }
            Sql.update(c, "UPDATE quotas SET remaining = remaining - 1 WHERE client = '" + client + "'");
            if (ThreadLocalRandom.current().nextInt(10) == 0 || Sql.number(c, "SELECT remaining FROM quotas WHERE client = '" + client + "'") < 0) {
                throw new RolledBack();
            }
        });
        if (outbox == null) {
            sender.send(message.get());
        }
    }

    private static final class Idle extends RuntimeException {
        private static final long serialVersionUID = 1;
    }

    private static final class RolledBack extends RuntimeException {
        private static final long serialVersionUID = 1;
    }
}
