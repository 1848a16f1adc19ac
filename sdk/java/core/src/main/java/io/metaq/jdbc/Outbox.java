package io.metaq.jdbc;

import io.metaq.OutgoingMessage;
import io.metaq.Sender;
import java.sql.Connection;
import java.time.Duration;
import java.util.List;
import java.util.Objects;

/**
 * Keeps messages in a table until the server has them. A message is sent if and only if its transaction commits, in order for each order key,
 * and always with the same ID. Any number of Java and Go processes may share the table. All threads may use it.
 */
public final class Outbox implements AutoCloseable {
    private final Database database;
    private final OutboxTable table;
    private final Relay relay;

    private Outbox(Builder b) {
        database = b.database;
        table = new OutboxTable(b.database, b.table);
        relay = new Relay(table, b.sender, b.lease, b.pollInterval, b.relays, () -> { });
    }

    public static Builder builder(Database database, Sender sender) {
        return new Builder(database, sender);
    }

    /** The statements of {@link #createTables}, for Flyway or Liquibase. */
    public static List<String> schema(Dialect dialect, String table) {
        return OutboxTable.schema(dialect, table);
    }

    /** Creates the tables if they are missing. */
    public Outbox createTables() {
        table.create();
        return this;
    }

    /** Starts the relay. An instance that only writes messages needs none. */
    public Outbox start() {
        relay.start();
        return this;
    }

    /** Writes a message in the thread's transaction. The relay sends it right after the commit. */
    public void send(OutgoingMessage message) {
        table.put(database.connection(), message);
        database.afterCommit(this::wake);
    }

    /** Writes a message in the transaction of a connection. The relay finds it with its next poll, or after {@link #wake}. */
    public void send(Connection connection, OutgoingMessage message) {
        table.put(connection, message);
    }

    /**
     * Sends a message that belongs to no transaction, and keeps it for the relay if that fails. During an outage, and behind a waiting message with
     * its order key, it is kept at once. After an exception it was not kept.
     *
     * @return true if the server has it, false if the outbox has it
     */
    public boolean sendOrKeep(OutgoingMessage message) {
        return relay.sendOrKeep(message);
    }

    /** Has the relay look for messages at once. */
    public void wake() {
        relay.wake();
    }

    /** Asks the database. */
    public OutboxStats stats() {
        return table.stats();
    }

    /** Has the messages sent again that were set aside, and returns their number. */
    public int retryRefused() {
        int count = table.retryRefused();
        wake();
        return count;
    }

    /** Messages that this instance has sent. */
    public long sent() {
        return relay.sent();
    }

    /** Attempts of this instance that have failed. */
    public long failures() {
        return relay.failures();
    }

    /** Stops the relay, after the sends that are under way. The producer stays open. */
    @Override
    public void close() {
        relay.stop();
    }

    /** The settings of an outbox. */
    public static final class Builder {
        private final Database database;
        private final Sender sender;
        private String table = "metaq_outbox";
        private Duration lease = Duration.ofSeconds(30);
        private Duration pollInterval = Duration.ofSeconds(1);
        private int relays = 2;

        private Builder(Database database, Sender sender) {
            this.database = database;
            this.sender = Objects.requireNonNull(sender, "sender");
        }

        /** With or without a schema. The default is metaq_outbox. */
        public Builder table(String value) {
            table = value;
            return this;
        }

        /** How long the messages of a relay that has died wait for another. It has to outlast a send. The default is 30 seconds. */
        public Builder lease(Duration value) {
            lease = value;
            return this;
        }

        /** How often an idle relay looks for messages of other instances. The default is a second. */
        public Builder pollInterval(Duration value) {
            pollInterval = value;
            return this;
        }

        /** The relay's threads, each of which uses a connection now and then. The default is 2. */
        public Builder threads(int value) {
            relays = value;
            return this;
        }

        public Outbox build() {
            if (lease.toMillis() < 10 || pollInterval.toMillis() < 1 || relays < 0) {
                throw new IllegalArgumentException("lease, poll interval and threads are " + lease + ", " + pollInterval + " and " + relays
                    + ": they are at least 10 ms, 1 ms and 0");
            }
            return new Outbox(this);
        }
    }
}
