package metaq.rabbitmq;

import com.rabbitmq.jms.admin.RMQConnectionFactory;
import jakarta.jms.ConnectionFactory;
import jakarta.jms.JMSException;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.ApplicationRunner;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.jms.annotation.JmsListener;
import org.springframework.jms.config.DefaultJmsListenerContainerFactory;
import org.springframework.jms.config.JmsListenerEndpointRegistry;
import org.springframework.jms.connection.CachingConnectionFactory;
import org.springframework.jms.core.JmsTemplate;
import org.springframework.jms.listener.DefaultMessageListenerContainer;

/** A queue, and a durable subscription with a selector, through RabbitMQ's JMS client. All sessions are transacted, so a commit is the confirm. */
@Configuration
class Invoices {
    private static final Flow QUEUE = new Flow("jms-queue");
    private static final Flow TOPIC = new Flow("jms-topic");

    @Bean
    static ConnectionFactory jmsConnectionFactory(@Value("amqp://${AMQP_ADDRESS}") String uri) throws JMSException {
        RMQConnectionFactory factory = new RMQConnectionFactory();
        factory.setUri(uri);
        return factory;
    }

    @Bean
    static DefaultJmsListenerContainerFactory durableSubscriptions(ConnectionFactory connections) {
        DefaultJmsListenerContainerFactory factory = new DefaultJmsListenerContainerFactory();
        factory.setConnectionFactory(connections);
        factory.setSessionTransacted(true);
        factory.setPubSubDomain(true);
        factory.setSubscriptionDurable(true);
        return factory;
    }

    @Bean
    ApplicationRunner invoiceSenders(ConnectionFactory connections, JmsListenerEndpointRegistry listeners) {
        return arguments -> {
            JmsTemplate queues = template(connections, false);
            QUEUE.start(number -> queues.convertAndSend("invoices", String.valueOf(number)));
            while (!(listeners.getListenerContainer("large") instanceof DefaultMessageListenerContainer large && large.isRegisteredWithDestination())) {
                Flow.pause(); // a topic keeps nothing for a subscription that does not exist yet
            }
            JmsTemplate topics = template(connections, true);
            TOPIC.start(number -> {
                pay(topics, -number, number % 2 == 0 ? "us" : "eu-west", number % 2 == 0 ? 500 : 5);
                pay(topics, number, "eu-west", 500);
            });
        };
    }

    private static JmsTemplate template(ConnectionFactory connections, boolean topics) {
        JmsTemplate template = new JmsTemplate(new CachingConnectionFactory(connections));
        template.setSessionTransacted(true);
        template.setPubSubDomain(topics);
        return template;
    }

    private static void pay(JmsTemplate topics, int number, String region, int amount) {
        topics.convertAndSend("payments", String.valueOf(number), message -> {
            message.setStringProperty("region", region);
            message.setIntProperty("amount", amount);
            return message;
        });
    }

    @JmsListener(destination = "invoices")
    void book(int number) {
        QUEUE.received(number, true);
    }

    /** The payments that the selector leaves out have negative numbers. */
    @JmsListener(id = "large", destination = "payments", subscription = "large-payments", selector = "region LIKE 'eu%' AND amount > 100",
        containerFactory = "durableSubscriptions")
    void review(int number) {
        TOPIC.received(number, number > 0);
    }
}
