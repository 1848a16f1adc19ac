package example;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.metaq.xa.MetaQXa;
import java.time.Duration;
import org.apache.rocketmq.common.message.Message;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;

/** Books transfers such as "alice bob 30". */
@Service
public class Transfers {
    private final MetaQXa metaq;
    private final JdbcTemplate database;

    public Transfers(MetaQXa metaq, JdbcTemplate database) {
        this.metaq = metaq;
        this.database = database;
    }

    /** An exception undoes the updates and the send, and the transfer comes again. */
    @Scheduled(fixedDelay = 1)
    @Transactional
    public void bookNext() {
        metaq.receive("bank", "transfers", Duration.ofSeconds(2)).ifPresent(transfer -> {
            String[] words = new String(transfer.getBody(), UTF_8).split(" ");
            long amount = Long.parseLong(words[2]);
            if (amount <= 0) {
                throw new IllegalArgumentException("the amount " + amount + " is not positive");
            }
            add(words[1], amount);
            add(words[0], -amount);
            metaq.send(new Message("booked", transfer.getBody()));
        });
    }

    private void add(String account, long amount) {
        if (database.update("UPDATE accounts SET balance = balance + ? WHERE name = ?", amount, account) == 0) {
            throw new IllegalArgumentException("there is no account " + account);
        }
    }
}
