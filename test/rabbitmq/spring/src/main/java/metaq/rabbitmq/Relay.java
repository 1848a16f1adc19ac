package metaq.rabbitmq;

import java.net.URI;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.springframework.boot.ApplicationRunner;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.http.MediaType;
import org.springframework.messaging.MessagingException;
import org.springframework.messaging.simp.SimpMessagingTemplate;
import org.springframework.messaging.simp.config.MessageBrokerRegistry;
import org.springframework.web.servlet.function.RouterFunction;
import org.springframework.web.servlet.function.RouterFunctions;
import org.springframework.web.servlet.function.ServerResponse;
import org.springframework.web.socket.config.annotation.EnableWebSocketMessageBroker;
import org.springframework.web.socket.config.annotation.StompEndpointRegistry;
import org.springframework.web.socket.config.annotation.WebSocketMessageBrokerConfigurer;

/** Relays the STOMP of browsers to the broker, and sends them ticks through its own connection. */
@Configuration
@EnableWebSocketMessageBroker
class Relay implements WebSocketMessageBrokerConfigurer {
    @Override
    public void registerStompEndpoints(StompEndpointRegistry registry) {
        registry.addEndpoint("/stomp");
    }

    @Override
    public void configureMessageBroker(MessageBrokerRegistry registry) {
        URI broker = URI.create("stomp://" + System.getenv("STOMP_ADDRESS"));
        registry.enableStompBrokerRelay("/queue", "/topic").setRelayHost(broker.getHost()).setRelayPort(broker.getPort());
    }

    @Bean
    RouterFunction<ServerResponse> page() {
        return RouterFunctions.route().GET("/", request -> ServerResponse.ok().contentType(MediaType.TEXT_HTML).body("<title>Chat</title>")).build();
    }

    @Bean
    ApplicationRunner ticks(SimpMessagingTemplate template) {
        AtomicInteger sent = new AtomicInteger();
        return arguments -> Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(() -> {
            try {
                template.convertAndSend("/topic/ticks", String.valueOf(sent.incrementAndGet()));
            } catch (MessagingException e) {
                new Flow("relay-ticks").report("failed", e.getMessage());
            }
        }, 0, 200, TimeUnit.MILLISECONDS);
    }
}
