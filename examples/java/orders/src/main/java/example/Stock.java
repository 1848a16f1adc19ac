package example;

import io.metaq.Retry;
import io.metaq.spring.ProcessOnce;
import java.time.Duration;
import org.apache.rocketmq.spring.annotation.ConsumeMode;
import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Component;

/** Counts items, with each order's events in sequence. A duplicate would count twice. A failing event holds up its queue, so retries are limited. */
@Component
@ProcessOnce
@RocketMQMessageListener(topic = "order-events", consumerGroup = "stock", consumeMode = ConsumeMode.ORDERLY, maxReconsumeTimes = 16)
public class Stock implements RocketMQListener<OrderEvent> {
    private final JdbcTemplate jdbc;

    Stock(JdbcTemplate jdbc) {
        this.jdbc = jdbc;
    }

    @Override
    public void onMessage(OrderEvent event) {
        int rows = jdbc.update("UPDATE stock SET available = available + ? WHERE item = ?", event.change(), event.item());
        if (rows == 0) {
            throw Retry.after(Duration.ofSeconds(20), new IllegalStateException("the stock has no " + event.item()));
        }
    }
}
