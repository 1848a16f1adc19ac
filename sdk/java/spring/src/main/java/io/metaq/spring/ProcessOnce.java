package io.metaq.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Has a listener process each message once. The message is recorded in the listener's own transaction, or else in one that the starter begins; see the
 * property metaq.once.store for Redis. The annotation belongs on the listener's class or its {@code @Bean} method. Anywhere else it stops the start.
 */
@Documented
@Inherited
@Target({ElementType.TYPE, ElementType.METHOD})
@Retention(RetentionPolicy.RUNTIME)
public @interface ProcessOnce {
    /**
     * The property that tells the messages of a topic apart. By default it is the message's ID. Of several events with one value, such as an order's
     * number in KEYS, only the first is processed.
     */
    String key() default "";

    /** The name under which messages are recorded; by default the group. Under a new name, all messages are processed again. It may have placeholders. */
    String name() default "";

    /** The transaction manager whose database gets the records. By default it is that of the listener's {@code @Transactional}, or of the main database. */
    String transactionManager() default "";
}
