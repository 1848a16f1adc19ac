package metaq.matrix;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.UnsynchronizedAppenderBase;
import java.util.ArrayList;
import java.util.List;
import org.slf4j.LoggerFactory;
import org.springframework.boot.logging.LoggingSystem;

/** Collects the warnings and errors of a thread. */
final class Log extends UnsynchronizedAppenderBase<ILoggingEvent> {
    private static final ThreadLocal<List<ILoggingEvent>> EVENTS = new ThreadLocal<>();

    /** Most cells log an exception on purpose, so the console gets the log only with -Dmatrix.log. */
    static void install() {
        System.setProperty(LoggingSystem.SYSTEM_PROPERTY, LoggingSystem.NONE);
        System.setProperty("rocketmq.log.level", "ERROR");
        Logger root = (Logger) LoggerFactory.getLogger(Logger.ROOT_LOGGER_NAME);
        if (System.getProperty("matrix.log") == null) {
            root.detachAndStopAllAppenders();
        }
        root.setLevel(Level.WARN);
        Log log = new Log();
        log.start();
        root.addAppender(log);
    }

    static List<ILoggingEvent> during(Runnable code) {
        EVENTS.set(new ArrayList<>());
        try {
            code.run();
            return EVENTS.get();
        } finally {
            EVENTS.remove();
        }
    }

    @Override
    protected void append(ILoggingEvent event) {
        if (EVENTS.get() != null) {
            EVENTS.get().add(event);
        }
    }
}
