package io.metaq.jdbc;

import io.metaq.MetaQException;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Objects;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;

/** The application's database, and its transactions. All threads may use it. */
public final class Database {
    private final DataSource source;
    private final Transactions transactions;
    private final boolean file;
    private volatile @Nullable Dialect dialect;

    private Database(DataSource source, Transactions transactions, boolean file) {
        this.file = file;
        this.source = Objects.requireNonNull(source, "source");
        this.transactions = transactions;
    }

    /** For plain JDBC: transactions are those of {@link #transaction}. */
    public static Database of(DataSource source) {
        return of(source, new ThreadTransactions(source));
    }

    /** For the transactions of a framework. */
    public static Database of(DataSource source, Transactions transactions) {
        return new Database(source, transactions, false);
    }

    /** A local file for an outbox, whose commits survive a power cut. It needs org.xerial:sqlite-jdbc. */
    public static Database file(Path file) {
        try {
            DataSource source = SqliteFile.open(file);
            return new Database(source, new ThreadTransactions(source), true);
        } catch (NoClassDefFoundError e) {
            throw new MetaQException("an outbox in a file needs the driver of SQLite: add org.xerial:sqlite-jdbc", e);
        }
    }

    /** Runs work in the thread's transaction, or else in a new one, which an exception rolls back. */
    public void transaction(Work work) throws SQLException {
        transactions.run(work);
    }

    /** The connection of the thread's transaction, such as that around a listener. Do not close it. */
    public Connection connection() {
        Connection connection = transactions.current();
        if (connection == null) {
            throw noTransaction();
        }
        return connection;
    }

    /** The transactions that this database was created with. */
    public Transactions transactions() {
        return transactions;
    }

    /** Asks the database whether it has one of the dialects. It throws {@link MetaQException} if the database cannot be reached. */
    public boolean isSupported() {
        try (Connection connection = connect()) {
            return dialect(connection) != null;
        } catch (MetaQException e) {
            return false;
        } catch (SQLException e) {
            throw SqlErrors.explain(e, "the data source");
        }
    }

    IllegalStateException noTransaction() {
        return new IllegalStateException(file
            ? "this thread has no transaction of the outbox's file, which cannot join that of a database: use sendOrKeep, or keep the outbox in the database"
            : "this thread has no transaction: use Database.transaction or @Transactional, or else Outbox.sendOrKeep");
    }

    /** A connection outside of the application's transaction. */
    Connection connect() throws SQLException {
        return transactions.connect(source);
    }

    Dialect dialect(Connection connection) throws SQLException {
        if (dialect == null) {
            dialect = Dialect.of(connection.getMetaData().getDatabaseProductName());
        }
        return dialect;
    }
}
