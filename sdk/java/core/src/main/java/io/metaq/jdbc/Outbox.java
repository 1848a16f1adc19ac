package io.metaq.jdbc;

import io.metaq.MetaQException;
import io.metaq.OutgoingMessage;
import io.metaq.Sender;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Keeps messages in a table until the server has them. A message is sent if and only if its transaction commits, in order for each order key,
 * and always with the same ID. Any number of Java and Go processes may share the table. All threads may use it.
 */
public final class Outbox implements AutoCloseable {
    private final Database database;
    private final Function<Database, Store> newStore;
    private final Store main;
    private final List<Store> stores = new CopyOnWriteArrayList<>();

    private Outbox(Builder b) {
        Builder settings = new Builder(b.database, b.sender).table(b.table).lease(b.lease).pollInterval(b.pollInterval).threads(b.relays);
        database = b.database;
        newStore = other -> new Store(other, settings);
        main = newStore.apply(database);
        stores.add(main);
    }

    /** Begins the settings of an outbox in a database, whose relay sends with the sender. */
    public static Builder builder(Database database, Sender sender) {
        return new Builder(database, sender);
    }

    /** The statements of {@link #createTables}, for Flyway or Liquibase. */
    public static List<String> schema(Dialect dialect, String table) {
        return OutboxTable.schema(dialect, table);
    }

    /** Adds a database with a table and a relay of its own, so that its transactions can send too. The order of a key holds within each database. */
    public synchronized Outbox addDatabase(Database other) {
        Store store = newStore.apply(other);
        stores.add(store);
        if (isRunning()) {
            store.relay.start();
        }
        return this;
    }

    /** Creates the tables if they are missing, in each database. */
    public Outbox createTables() {
        for (Store store : stores) {
            store.table.create();
            store.location.refresh();
        }
        return this;
    }

    /** Starts the relay, unless it runs. An instance that only writes messages needs none. */
    public synchronized Outbox start() {
        stores.forEach(store -> store.relay.start());
        return this;
    }

    /** Whether the relay was started, and not closed since. */
    public boolean isRunning() {
        return main.relay.isRunning();
    }

    /**
     * Writes a message in the thread's transaction. The relay sends it right after the commit.
     *
     * @throws IllegalStateException if the thread has no transaction in a database of this outbox
     * @throws MetaQException if the database refuses the row
     */
    public void send(OutgoingMessage message) {
        try {
            if (!database.transactions().write(new Row(message))) {
                throw database.noTransaction();
            }
        } catch (SQLException e) {
            throw main.statements.explain(e);
        }
    }

    /**
     * Writes a message in the transaction of a connection, whose database must have a relay. The relay finds the message with its next poll, or after
     * {@link #wake}.
     */
    public void send(Connection connection, OutgoingMessage message) {
        try {
            Store store = stores.size() == 1 ? main : find(connection); // the databases may differ in their dialects
            (store == null ? main : store).table.put(connection, message);
        } catch (SQLException e) {
            throw main.statements.explain(e);
        }
    }

    /**
     * Sends a message that belongs to no transaction, and keeps it for the relay if that fails. During an outage of its topic, and behind a waiting
     * message with its order key, it is kept at once. After an exception it was not kept.
     *
     * @return true if the server has it, false if the outbox has it
     */
    public boolean sendOrKeep(OutgoingMessage message) {
        return main.relay.sendOrKeep(message, () -> new Row(message).commitOrThrow());
    }

    /** Has the relay look for messages at once. */
    public void wake() {
        stores.forEach(store -> store.relay.wake());
    }

    /** Asks each database, and returns the sums and the greatest age. */
    public OutboxStats stats() {
        Map<Object, OutboxStats> tables = new HashMap<>();
        stores.forEach(store -> tables.computeIfAbsent(store.location.identity(), location -> store.table.stats()));
        return tables.values().stream().reduce(new OutboxStats(0, 0, Duration.ZERO),
            (a, b) -> new OutboxStats(a.waiting() + b.waiting(), a.refused() + b.refused(), a.age().compareTo(b.age()) > 0 ? a.age() : b.age()));
    }

    /** Has the messages sent again that were set aside, and returns their number. */
    public int retryRefused() {
        int count = stores.stream().mapToInt(store -> store.table.retryRefused()).sum();
        wake();
        return count;
    }

    /** Messages that this instance has sent. */
    public long sent() {
        return stores.stream().mapToLong(store -> store.relay.sent()).sum();
    }

    /** Attempts of this instance that have failed. */
    public long failures() {
        return stores.stream().mapToLong(store -> store.relay.failures()).sum();
    }

    /** Stops the relay, after the sends that are under way. The producer stays open, and {@link #start} starts the relay again. */
    @Override
    public synchronized void close() {
        stores.forEach(store -> store.relay.stop());
    }

    private @Nullable Store find(Connection connection) throws SQLException {
        for (Store store : stores) {
            if (store.location.isReachedBy(connection)) {
                return store;
            }
        }
        for (Store store : stores) {
            store.location.complete();
            if (store.location.isReachedBy(connection)) {
                return store;
            }
        }
        return null;
    }

    /** The outbox's part in one database. */
    private static final class Store {
        final Table statements;
        final TableLocation location;
        final OutboxTable table;
        final Relay relay;

        Store(Database database, Builder b) {
            statements = new Table(database, b.table);
            location = new TableLocation(statements);
            table = new OutboxTable(database, b.table);
            relay = new Relay(table, b.sender, b.lease, b.pollInterval, b.relays, location::refresh);
        }
    }

    private final class Row implements OutboxRow {
        private final OutgoingMessage message;
        private Store store = main;

        Row(OutgoingMessage message) {
            this.message = message;
        }

        @Override
        public boolean isRelayed(Connection connection) throws SQLException {
            Store found = find(connection);
            store = found == null ? store : found;
            return found != null;
        }

        @Override
        public void insert(Connection connection) {
            store.table.put(connection, message);
        }

        @Override
        public void delete(Connection connection) {
            store.table.remove(connection, message);
        }

        @Override
        public void commitOn(Connection connection) throws SQLException {
            ThreadTransactions.commit(connection, this::insert);
            wakeRelay();
        }

        @Override
        public void commitSeparately() {
            TableLocation.withoutTenant(this::commitOrThrow);
        }

        void commitOrThrow() {
            store.location.complete(); // before this thread takes what may be the pool's only connection
            store.statements.separately(connection -> {
                if (!isRelayed(connection)) {
                    throw new IllegalStateException("the data source leads this thread to a database that no relay reads: name the data source in"
                        + " metaq.data-sources, or call Outbox.addDatabase");
                }
                commitOn(connection);
                return true;
            });
        }

        @Override
        public void wakeRelay() {
            store.relay.wake();
        }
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

        /** Creates the outbox, whose relay does not run yet. It throws {@link IllegalArgumentException} for settings that are out of range. */
        public Outbox build() {
            if (lease.toMillis() < 10 || pollInterval.toMillis() < 1 || relays < 0) {
                throw new IllegalArgumentException("lease, poll interval and threads are " + lease + ", " + pollInterval + " and " + relays
                    + ": they are at least 10 ms, 1 ms and 0");
            }
            return new Outbox(this);
        }
    }
}
