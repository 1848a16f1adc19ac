package io.metaq.spring;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.util.unit.DataSize;

/** The properties under metaq. Their comments are what an IDE shows. */
@ConfigurationProperties("metaq")
public class MetaQProperties {
    /** Whether missing tables are created at the start. Turn it off if Flyway or Liquibase creates them. */
    private boolean createTables = true;
    /** Whether the exceptions of listeners go with retries and dead letters, and Retry's times are exact. */
    private boolean reportFailures = true;
    /** Beans of the type DataSource that get the tables and a relay, beside the primary one. A routing data source stands for all its targets. */
    private List<String> dataSources = new ArrayList<>();
    private final OutboxSettings outbox = new OutboxSettings();
    private final OnceSettings once = new OnceSettings();
    private final BodySettings bodies = new BodySettings();

    /** The value of metaq.create-tables. */
    public boolean isCreateTables() {
        return createTables;
    }

    /** Sets metaq.create-tables. */
    public void setCreateTables(boolean createTables) {
        this.createTables = createTables;
    }

    /** The value of metaq.report-failures. */
    public boolean isReportFailures() {
        return reportFailures;
    }

    /** Sets metaq.report-failures. */
    public void setReportFailures(boolean reportFailures) {
        this.reportFailures = reportFailures;
    }

    /** The value of metaq.data-sources. */
    public List<String> getDataSources() {
        return dataSources;
    }

    /** Sets metaq.data-sources. */
    public void setDataSources(List<String> dataSources) {
        this.dataSources = dataSources;
    }

    /** The properties under metaq.outbox. */
    public OutboxSettings getOutbox() {
        return outbox;
    }

    /** The properties under metaq.once. */
    public OnceSettings getOnce() {
        return once;
    }

    /** The properties under metaq.bodies. */
    public BodySettings getBodies() {
        return bodies;
    }

    /** The properties under metaq.outbox. */
    public static class OutboxSettings {
        /** Whether there is an outbox. */
        private boolean enabled = true;
        /** Name of the table, with or without a schema. */
        private String table = "metaq_outbox";
        /** File that holds the outbox in place of the application's database. It needs org.xerial:sqlite-jdbc. */
        private @Nullable String file;
        /** Threads of the relay. With 0 this instance only writes messages. */
        private int threads = 2;
        /** How long the messages of an instance that has died wait for another. */
        private Duration lease = Duration.ofSeconds(30);
        /** How often an idle relay looks for messages of other instances. */
        private Duration pollInterval = Duration.ofSeconds(1);
        /** Age of the oldest waiting message from which the health is DOWN. */
        private Duration maxAge = Duration.ofMinutes(5);

        /** The value of metaq.outbox.enabled. */
        public boolean isEnabled() {
            return enabled;
        }

        /** Sets metaq.outbox.enabled. */
        public void setEnabled(boolean enabled) {
            this.enabled = enabled;
        }

        /** The value of metaq.outbox.table. */
        public String getTable() {
            return table;
        }

        /** Sets metaq.outbox.table. */
        public void setTable(String table) {
            this.table = table;
        }

        /** The value of metaq.outbox.file. */
        public @Nullable String getFile() {
            return file;
        }

        /** Sets metaq.outbox.file. */
        public void setFile(@Nullable String file) {
            this.file = file;
        }

        /** The value of metaq.outbox.threads. */
        public int getThreads() {
            return threads;
        }

        /** Sets metaq.outbox.threads. */
        public void setThreads(int threads) {
            this.threads = threads;
        }

        /** The value of metaq.outbox.lease. */
        public Duration getLease() {
            return lease;
        }

        /** Sets metaq.outbox.lease. */
        public void setLease(Duration lease) {
            this.lease = lease;
        }

        /** The value of metaq.outbox.poll-interval. */
        public Duration getPollInterval() {
            return pollInterval;
        }

        /** Sets metaq.outbox.poll-interval. */
        public void setPollInterval(Duration pollInterval) {
            this.pollInterval = pollInterval;
        }

        /** The value of metaq.outbox.max-age. */
        public Duration getMaxAge() {
            return maxAge;
        }

        /** Sets metaq.outbox.max-age. */
        public void setMaxAge(Duration maxAge) {
            this.maxAge = maxAge;
        }
    }

    /** The properties under metaq.once. */
    public static class OnceSettings {
        /** Where processed messages are recorded. With Redis, a crash between the work and its record repeats the work. */
        private Store store = Store.JDBC;
        /** Name of the table, with or without a schema. */
        private String table = "metaq_dedup";
        /** How long a processed message is remembered. */
        private Duration keep = Duration.ofDays(7);
        /** Start of the keys in Redis. */
        private String prefix = "metaq:dedup:";
        /** How long Redis keeps a message from others after its consumer has died. */
        private Duration lease = Duration.ofSeconds(30);
        /** How many messages the listeners with ProcessOnce of one pool process at a time. With 0 it is just under half of the pool. */
        private int maxConcurrency;

        /** The value of metaq.once.max-concurrency. */
        public int getMaxConcurrency() {
            return maxConcurrency;
        }

        /** Sets metaq.once.max-concurrency. */
        public void setMaxConcurrency(int maxConcurrency) {
            if (maxConcurrency < 0) {
                throw new IllegalArgumentException("metaq.once.max-concurrency is " + maxConcurrency + ": it must be 0 or more");
            }
            this.maxConcurrency = maxConcurrency;
        }

        /** The value of metaq.once.store. */
        public Store getStore() {
            return store;
        }

        /** Sets metaq.once.store. */
        public void setStore(Store store) {
            this.store = store;
        }

        /** The value of metaq.once.table. */
        public String getTable() {
            return table;
        }

        /** Sets metaq.once.table. */
        public void setTable(String table) {
            this.table = table;
        }

        /** The value of metaq.once.keep. */
        public Duration getKeep() {
            return keep;
        }

        /** Sets metaq.once.keep. */
        public void setKeep(Duration keep) {
            this.keep = keep;
        }

        /** The value of metaq.once.prefix. */
        public String getPrefix() {
            return prefix;
        }

        /** Sets metaq.once.prefix. */
        public void setPrefix(String prefix) {
            this.prefix = prefix;
        }

        /** The value of metaq.once.lease. */
        public Duration getLease() {
            return lease;
        }

        /** Sets metaq.once.lease. */
        public void setLease(Duration lease) {
            this.lease = lease;
        }
    }

    /** The properties under metaq.bodies. */
    public static class BodySettings {
        /** Folder for large bodies, which producers and consumers share. */
        private @Nullable String folder;
        /** Bucket for large bodies, which is reached through the application's S3Client bean. */
        private @Nullable String bucket;
        /** Size above which a body goes to the folder or bucket. */
        private DataSize threshold = DataSize.ofMegabytes(1);

        /** The value of metaq.bodies.folder. */
        public @Nullable String getFolder() {
            return folder;
        }

        /** Sets metaq.bodies.folder. */
        public void setFolder(@Nullable String folder) {
            this.folder = folder;
        }

        /** The value of metaq.bodies.bucket. */
        public @Nullable String getBucket() {
            return bucket;
        }

        /** Sets metaq.bodies.bucket. */
        public void setBucket(@Nullable String bucket) {
            this.bucket = bucket;
        }

        /** The value of metaq.bodies.threshold. */
        public DataSize getThreshold() {
            return threshold;
        }

        /** Sets metaq.bodies.threshold. */
        public void setThreshold(DataSize threshold) {
            this.threshold = threshold;
        }
    }

    /** Where processed messages are recorded. */
    public enum Store {
        /** The application's database, in the transaction of the work. */
        JDBC,
        /** Redis, after the work. */
        REDIS
    }
}
