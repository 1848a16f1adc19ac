package io.metaq.jdbc;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;

/**
 * Tells whether a connection reaches the table that a relay reads. The data source does not say so: a routing one, or a schema for each tenant,
 * leads each thread to another table of the same name.
 */
final class TableLocation {
    private final Table table;
    private volatile List<String> known = Collections.emptyList(); // server and table

    TableLocation(Table table) {
        this.table = table;
    }

    /** Asks the database. The thread must not have chosen a tenant. */
    void refresh() {
        known = table.separately(connection -> Arrays.asList(server(connection), name(connection)));
    }

    boolean isReachedBy(Connection connection) throws SQLException {
        List<String> location = known;
        return !location.isEmpty() && location.get(0).equals(server(connection)) && location.get(1).equals(name(connection));
    }

    /** Refreshes the location on a new thread, if the database or the table was missing so far. */
    void complete() {
        if (known.isEmpty() || known.get(1).isEmpty()) {
            withoutTenant(this::refresh);
        }
    }

    /** Runs work on a new thread, which the data source leads to the same database as the relay. */
    static void withoutTenant(Runnable work) {
        try {
            CompletableFuture.runAsync(work, task -> new Thread(task, "metaq-outbox-default").start()).join();
        } catch (CompletionException e) {
            throw e.getCause() instanceof RuntimeException ? (RuntimeException) e.getCause() : e;
        }
    }

    /** Equal for two pools of one table. */
    Object identity() {
        return known.isEmpty() ? this : known;
    }

    private static String server(Connection connection) throws SQLException {
        return String.valueOf(connection.getMetaData().getURL()).split("\\?", 2)[0];
    }

    /** The schema in which the connection finds the table. It is empty if PostgreSQL finds none. */
    private String name(Connection connection) throws SQLException {
        Dialect dialect = table.dialect(connection);
        if (table.name().contains(".")) {
            return table.name();
        }
        if (dialect != Dialect.POSTGRES) {
            return connection.getCatalog() + "." + (dialect == Dialect.SQLITE ? null : connection.getSchema());
        }
        return String.join("", table.query(connection, row -> row.getString(1),
            "SELECT n.nspname FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = to_regclass('{t}')"));
    }
}
