package metaq.test.jpa;

import java.io.IOException;
import java.io.PrintStream;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;

/**
 * The shop of test/java/clients with Spring Boot and Hibernate. It places orders, relays them, and books all orders. Its profile, jpa or jpa-keys,
 * names its quota and its consumer group.
 */
@SpringBootApplication(proxyBeanMethods = false)
public class Shop {
    private static final int WRITERS = 4;

    public static void main(String[] args) throws IOException {
        PrintStream answers = System.out;
        System.setOut(System.err); // the test would take the log for an answer
        Orders orders = SpringApplication.run(Shop.class, args).getBean(Orders.class);
        for (int i = 0; i < WRITERS; i++) {
            new Thread(() -> placeOrders(orders)).start();
        }
        answers.println("ready");
        System.in.read();
        System.exit(0);
    }

    private static void placeOrders(Orders orders) {
        while (true) {
            try {
                if (orders.place()) {
                    continue;
                }
            } catch (Orders.RolledBack e) {
                continue;
            } catch (RuntimeException e) {
                System.err.println(e);
            }
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(100));
        }
    }

    /** By default the producer takes 30 s to find a new leader, and rocketmq-spring has no property for that. */
    @Bean
    static BeanPostProcessor frequentRoutes() {
        return new BeanPostProcessor() {
            @Override
            public Object postProcessBeforeInitialization(Object bean, String name) {
                if (bean instanceof DefaultMQProducer producer) {
                    producer.setPollNameServerInterval(1000);
                }
                return bean;
            }
        };
    }
}
