package io.metaq.jdbc;

import io.metaq.MetaQException;
import java.sql.SQLException;
import java.sql.SQLNonTransientConnectionException;
import java.sql.SQLTransientConnectionException;
import java.util.Arrays;

/** Kinds of errors, as each database reports them. */
enum SqlErrors {
    MISSING_TABLE("42P01", "1146 42102 42103 42104", "no such table"),
    EXISTS("42P07 42710", "1050 1061 42101 42111", "already exists"),
    DUPLICATE_KEY("23505", "1062", "UNIQUE constraint failed"),
    CONFLICT("40001 40P01", "1213 1020 50200 90131", "database is locked");

    private final String states; // of PostgreSQL; H2 shares the standard ones
    private final String codes; // of MySQL with four digits, and of H2 with five
    private final String sqlite;

    SqlErrors(String states, String codes, String sqlite) {
        this.states = states;
        this.codes = codes;
        this.sqlite = sqlite;
    }

    boolean is(SQLException e) {
        if (e.getSQLState() == null) {
            return String.valueOf(e.getMessage()).contains(sqlite);
        }
        return Arrays.asList(states.split(" ")).contains(e.getSQLState()) || Arrays.asList(codes.split(" ")).contains(Integer.toString(e.getErrorCode()));
    }

    static MetaQException explain(SQLException e, String table) {
        String state = String.valueOf(e.getSQLState());
        if (MISSING_TABLE.is(e)) {
            return new MetaQException("a table of " + table + " is missing; call createTables(), set metaq.create-tables=true in Spring Boot, or run the"
                + " statements of schema(): " + e.getMessage(), e);
        }
        if (state.startsWith("08") || state.startsWith("57P") || e instanceof SQLTransientConnectionException
            || e instanceof SQLNonTransientConnectionException) {
            return new MetaQException("the database of " + table + " cannot be reached; check that it runs, and its URL: " + e.getMessage(), e);
        }
        return new MetaQException("the database has refused a statement on " + table + ": " + e.getMessage(), e);
    }
}
