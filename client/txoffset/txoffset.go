package txoffset

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/sqldb"
)

// ErrOvertaken means that another consumer of the group has concurrently processed the same messages. Roll the transaction back and retry.
var ErrOvertaken = errors.New("another reader has handled the messages")

// Progress stores the offsets of a consumer group in a database table. It is safe for concurrent use.
type Progress struct {
	db    *sql.DB
	d     sqldb.Dialect
	group string
	table string
	level sql.IsolationLevel
}

// Option configures a [Progress].
type Option func(*Progress)

// Table sets the name of the table, with or without a schema. Default: metaq_offsets.
func Table(name string) Option { return func(p *Progress) { p.table = name } }

// Isolation sets the isolation level of the transactions of [Progress.Each]. Default: the connection's level.
func Isolation(level sql.IsolationLevel) Option { return func(p *Progress) { p.level = level } }

// New returns the Progress of a group. [Progress.Migrate] creates its table.
func New(db *sql.DB, d sqldb.Dialect, group string, opts ...Option) (*Progress, error) {
	p := &Progress{db: db, d: d, group: group, table: "metaq_offsets"}
	for _, set := range opts {
		set(p)
	}
	if err := sqldb.Check(db, d, p.table); err != nil {
		return nil, fmt.Errorf("txoffset: %w: %w", client.ErrInvalid, err)
	}
	if group == "" {
		return nil, fmt.Errorf("txoffset: %w: it needs the name of the consumer group", client.ErrInvalid)
	}
	if d == sqldb.MySQL && strings.HasSuffix(group, " ") {
		return nil, fmt.Errorf("txoffset: %w: consumer group %q ends in a blank, and MySQL takes it for the one without", client.ErrInvalid, group)
	}
	return p, nil
}

// migrationSteps returns all migration statements, in order. New ones may only be appended.
func migrationSteps(table string) []string {
	const name = " VARCHAR(127) {exact} NOT NULL, "
	return []string{
		"CREATE TABLE " + table + " (consumers" + name + "topic" + name + "broker" + name + "queue INTEGER NOT NULL, following BIGINT NOT NULL, PRIMARY KEY (consumers, topic, broker, queue))",
	}
}

// Schema returns the statements that [Progress.Migrate] runs, in order. Later versions only append to the list.
func Schema(d sqldb.Dialect, table string) []string { return d.All(migrationSteps(table)) }

// Migrate creates or upgrades the table. Any number of processes may call it at the same time.
func (p *Progress) Migrate(ctx context.Context) error {
	return sqldb.MigrateTable(ctx, p.db, p.d, p.table, migrationSteps(p.table))
}

// whereQueue is the WHERE clause that selects the row of one group and queue. Progress.rowKey returns its arguments.
const whereQueue = " WHERE consumers = ? AND topic = ? AND broker = ? AND queue = ?"

func (p *Progress) rowKey(q client.Queue) []any {
	return []any{p.storedName(p.group), p.storedName(q.Topic), p.storedName(q.Broker), q.ID}
}

// maxNameLength is the width of the name columns in characters, chosen so that the primary key fits MySQL's limit. SQLite has no limit.
const maxNameLength = 127

// storedName returns name, or a hash of name if it is too long for its column or is not valid UTF-8.
func (p *Progress) storedName(name string) string {
	if p.d == sqldb.SQLite || utf8.ValidString(name) && utf8.RuneCountInString(name) <= maxNameLength {
		return name
	}
	return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(name)))
}

// Offset returns the stored offset of the next message to consume in a queue. known is false if none is stored. Pass this method to
// [client.FromOwn], so that a Puller starts at the stored offsets.
func (p *Progress) Offset(ctx context.Context, q client.Queue) (offset int64, known bool, err error) {
	err = p.d.QueryCommitted(ctx, p.db, func(scan func(...any) error) error { known = true; return scan(&offset) },
		"SELECT following FROM "+p.table+whereQueue, p.rowKey(q)...)
	if err != nil {
		return 0, false, fmt.Errorf("read offset of %v: %w", q, err)
	}
	return offset, known, nil
}

// Forget deletes the stored offsets of a topic. Call it after the topic was deleted and recreated: the new messages start at offset 0, and
// would be skipped as already handled. To replay a topic, stop the consumers, call Forget, and reset the group's offsets on the server.
func (p *Progress) Forget(ctx context.Context, topic string) error {
	if _, err := p.d.Exec(ctx, p.db, "DELETE FROM "+p.table+" WHERE consumers = ? AND topic = ?", p.storedName(p.group), p.storedName(topic)); err != nil {
		return fmt.Errorf("forget offsets of %s: %w", topic, err)
	}
	return nil
}

// Each processes one batch: it polls at most n messages, and calls do with them in a database transaction that also stores the new offsets.
// Deadlocks and serialization failures are retried with [sqldb.Retry]. After an error or a panic, the next call gets the uncommitted
// messages again. do is not called if other consumers have already handled all the messages.
func (p *Progress) Each(ctx context.Context, from *client.Puller, n int, do func(ctx context.Context, tx *sql.Tx, ms []*client.Delivery) error) (err error) {
	if from == nil || do == nil {
		return fmt.Errorf("txoffset: %w: Each needs a puller and a function", client.ErrInvalid)
	}
	ms, err := from.Poll(ctx, n)
	if err != nil {
		return err
	}
	committed := false
	defer func() {
		if committed {
			return
		}
		if failed := seekToFirstMessages(from, ms); failed != nil {
			err = errors.Join(err, failed)
		}
	}()
	err = sqldb.Retry(ctx, func() error {
		return p.d.WithinAt(ctx, p.db, p.level, func(tx *sql.Tx) error {
			fresh, err := p.Advance(ctx, tx, ms)
			if err == nil && len(fresh) > 0 {
				err = do(ctx, tx, fresh)
			}
			return err
		})
	})
	committed = err == nil
	return err
}

// seekToFirstMessages seeks each queue back to its first message in ms, so that the messages are polled again.
func seekToFirstMessages(from *client.Puller, ms []*client.Delivery) (err error) {
	seen := map[client.Queue]bool{}
	for _, m := range ms {
		if !seen[m.Queue] {
			seen[m.Queue] = true
			if failed := from.Seek(m.Queue, m.Offset); !errors.Is(failed, client.ErrLost) {
				err = errors.Join(err, failed)
			}
		}
	}
	return err
}
