package io.metaq.jdbc;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Writes a filter as conditions on the outbox's row m, and appends their arguments to a list. Except on H2, each subquery about a lane reads one live
 * index entry, however long the lane is and whatever the table's statistics say.
 */
final class FilterSql {
    private static final int LONG_LANE = 10; // a long lane has more rows in a window

    private final Dialect dialect;
    private final String topic;
    private final String resume; // when the lane is due, or 0 if it has not failed
    private final String head; // the number of the lane's first row

    FilterSql(Table table, Connection connection) throws SQLException {
        dialect = table.dialect(connection);
        String lane = " WHERE b.lane = m.lane AND b.refused = 0";
        String time = "b.resume + b.refused * 1000000000000000"; // a refused row holds its lane
        String latest = " WHERE b.lane = m.lane ORDER BY b.refused DESC, b.resume DESC LIMIT 1)";
        if (dialect == Dialect.MYSQL) { // it ignores case, and reads the whole lane without a hint
            Map<String, String> hints = hints(table, connection);
            topic = "CAST(m.topic AS BINARY)";
            resume = "(SELECT " + time + " FROM {t} b" + hints.getOrDefault("lane,refused,resume", "") + latest;
            head = "(SELECT b.seq FROM {t} b" + hints.getOrDefault("lane,refused,seq", "") + lane + " ORDER BY b.seq LIMIT 1)";
        } else { // for "b.lane = m.lane", PostgreSQL searches the primary key for the head if most rows have one lane
            topic = "m.topic";
            resume = dialect == Dialect.H2 ? "(SELECT MAX(" + time + ") FROM {t} b WHERE b.lane = m.lane)" : "(SELECT " + time + " FROM {t} b" + latest;
            head = dialect == Dialect.H2 ? "(SELECT MIN(b.seq) FROM {t} b" + lane + ")"
                : "(SELECT b.seq FROM {t} b WHERE b.lane >= m.lane ORDER BY b.lane, b.refused, b.seq LIMIT 1)";
        }
    }

    /** Finds the two indexes by their columns: a table that was made by hand may have other names for them. */
    private static Map<String, String> hints(Table table, Connection connection) throws SQLException {
        Map<String, String> hints = new HashMap<>();
        int dot = table.name().lastIndexOf('.');
        table.query(connection, row -> new String[] {row.getString(1), row.getString(2)},
            "SELECT GROUP_CONCAT(column_name ORDER BY seq_in_index), index_name FROM information_schema.statistics"
            + " WHERE table_schema = COALESCE(NULLIF(?, ''), DATABASE()) AND table_name = ? GROUP BY index_name",
            table.name().substring(0, Math.max(dot, 0)), table.name().substring(dot + 1))
            .forEach(index -> hints.put(index[0], " FORCE INDEX (`" + index[1] + "`)"));
        return hints;
    }

    /** What the row itself tells. For "refused = 0", PostgreSQL expects few rows until it has analyzed a new backlog, and sorts all for each batch. */
    String row(Filter filter, List<Object> arguments) {
        StringBuilder sql = new StringBuilder("m.refused <> 1");
        if (filter.after > 0) {
            sql.append(" AND m.seq > ?");
            arguments.add(filter.after);
        }
        if (filter.upTo > 0) {
            sql.append(" AND m.seq <= ?");
            arguments.add(filter.upTo);
        }
        if (!filter.skip.isEmpty()) {
            sql.append(" AND NOT (").append(among(filter.skip, arguments)).append(')');
        }
        if (filter.untriedOnly || !filter.skipRetries.isEmpty() || !filter.overdue.isEmpty()) { // spares the subqueries
            sql.append(" AND m.resume <= ").append(due(filter, arguments));
        }
        return sql.toString();
    }

    /** The row's lane is due, and does not begin before the filter's range. */
    String lane(Filter filter, List<Object> arguments) {
        return lane(filter, head, arguments);
    }

    private String lane(Filter filter, String laneHead, List<Object> arguments) {
        if (filter.after == 0) {
            return resume + " <= " + due(filter, arguments);
        }
        arguments.add(filter.after);
        return "CASE WHEN " + laneHead + " > ? THEN " + resume + " END <= " + due(filter, arguments);
    }

    /**
     * Both conditions, for a query that checks each row. Until a vacuum, PostgreSQL reads the index entries of all sent rows of a lane to find its
     * head. So the query finds the heads of the next window's long lanes only once.
     */
    String rowAndLane(Filter filter, List<Object> arguments) {
        String row = row(filter, arguments) + " AND ";
        if (filter.after == 0 || dialect != Dialect.POSTGRES) {
            return row + lane(filter, arguments);
        }
        arguments.add(filter.after);
        String heads = "(SELECT jsonb_object_agg(m.lane::text, " + head + ") FROM (SELECT lane FROM (SELECT lane FROM {t} WHERE seq > ? ORDER BY seq LIMIT "
            + OutboxTable.WINDOW + ") w GROUP BY lane HAVING COUNT(*) > " + LONG_LANE + ") m)";
        return row + lane(filter, "COALESCE((" + heads + " ->> m.lane::text)::bigint, " + head + ")", arguments);
    }

    private String due(Filter filter, List<Object> arguments) {
        if (filter.untriedOnly) {
            return "0";
        }
        StringBuilder cases = new StringBuilder();
        if (!filter.skipRetries.isEmpty()) {
            cases.append(" WHEN ").append(among(filter.skipRetries, arguments)).append(" THEN 0");
        }
        filter.overdue.forEach((name, millis) -> {
            cases.append(" WHEN ").append(topic).append(" = ? THEN {now} - ?");
            Collections.addAll(arguments, name, millis);
        });
        return cases.length() == 0 ? "{now}" : "CASE" + cases + " ELSE {now} END";
    }

    private String among(List<String> topics, List<Object> arguments) {
        arguments.addAll(topics);
        return topic + " IN (" + Dialect.list(topics.size()) + ")";
    }
}
