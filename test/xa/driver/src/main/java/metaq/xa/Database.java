package metaq.xa;

import jakarta.transaction.Transaction;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import javax.sql.XAConnection;
import javax.transaction.xa.XAException;
import javax.transaction.xa.XAResource;
import org.postgresql.xa.PGXADataSource;

/** One thread's connection to PostgreSQL. */
final class Database implements AutoCloseable {
    private final XAConnection xa;
    private final Connection connection;

    Database(String url) throws SQLException {
        PGXADataSource source = new PGXADataSource();
        source.setUrl(url);
        xa = source.getXAConnection();
        connection = xa.getConnection();
    }

    /** Connects for each call, since the server may have been killed since the last. */
    static XAResource forRecovery(String url) {
        return new Delegate(Proxies.of(XAResource.class, (method, arguments) -> {
            if (method.getName().equals("toString")) {
                return url;
            }
            if (method.getName().equals("isSameRM")) {
                return url.equals(arguments[0].toString());
            }
            try (Database database = new Database(url)) {
                return Proxies.pass(database.xa.getXAResource(), method, arguments);
            } catch (SQLException e) {
                throw new XAException(XAException.XAER_RMFAIL).initCause(e);
            }
        }));
    }

    void join(Transaction transaction) throws Exception {
        if (!transaction.enlistResource(xa.getXAResource())) {
            throw new IllegalStateException("the database was not enlisted");
        }
    }

    /** Nothing keeps a transfer from being booked twice, so that a test would see it. Accounts are locked in one order. */
    void book(Transfer transfer) throws SQLException {
        execute("INSERT INTO transfers (id) VALUES (?)", transfer.id());
        int gain = transfer.from() < transfer.to() ? -transfer.amount() : transfer.amount();
        execute("UPDATE accounts SET balance = balance + ? WHERE id = ?", gain, Math.min(transfer.from(), transfer.to()));
        execute("UPDATE accounts SET balance = balance + ? WHERE id = ?", -gain, Math.max(transfer.from(), transfer.to()));
    }

    /** Returns the first value of the result, if there is one. */
    String execute(String sql, Object... values) throws SQLException {
        try (PreparedStatement statement = connection.prepareStatement(sql)) {
            for (int i = 0; i < values.length; i++) {
                statement.setObject(i + 1, values[i]);
            }
            if (!statement.execute()) {
                return null;
            }
            try (ResultSet rows = statement.getResultSet()) {
                return rows.next() ? rows.getString(1) : null;
            }
        }
    }

    @Override
    public void close() throws SQLException {
        xa.close();
    }
}
