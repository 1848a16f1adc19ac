package outboxfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/outbox"
)

// ErrInUse means that another process has the file open.
var ErrInUse = errors.New("file is in use by another process")

// Store is an outbox.Store in a file. It is safe for concurrent use.
type Store struct {
	db          *bbolt.DB
	maxMessages int
	maxBytes    int64

	mu         sync.Mutex          // guards the following fields
	token      string              // ID of the lease on the messages that were last handed out for sending
	leaseEnd   time.Time           // when the lease with that ID expires; no messages are handed out before then
	retryAt    map[int64]time.Time // by ordering group (outbox.Lane): when to send again after a failed or unanswered send
	unsendable unsendableRange
}

// unsendableRange is the range of messages at the start of the file of which none can currently be sent. Each of them is permanently
// rejected, or belongs to an ordering group (outbox.Lane) that waits for a retry. Take skips the range, because it may be long.
type unsendableRange struct {
	to    int64     // sequence number of the last message in the skipped range
	until time.Time // when the skipped range must be scanned again
}

var _ outbox.Scanner = (*Store)(nil)

// Option configures a [Store].
type Option func(*Store)

// Max limits the number of stored messages and their total size in bytes. Default: 1,000,000 and 1 GiB.
func Max(messages int, bytes int64) Option {
	return func(s *Store) { s.maxMessages, s.maxBytes = messages, bytes }
}

// The names of the file's bbolt buckets, and the keys of the two counters in the bucket "totals".
var (
	messagesBucket       = []byte("messages")
	failuresBucket       = []byte("troubles")
	orderingGroupsBucket = []byte("lanes")
	totalsBucket         = []byte("totals")

	messageCountKey = []byte("messages")
	byteCountKey    = []byte("bytes")
)

// fileLockTimeout is how long Open waits for the file lock, which an exiting process may still hold.
const fileLockTimeout = time.Second

// Open opens an outbox file, and creates it if necessary. Errors: [ErrInUse].
func Open(path string, opts ...Option) (*Store, error) {
	s, err := open(path, false, opts)
	if err != nil {
		return nil, err
	}
	err = s.db.Update(func(tx *bbolt.Tx) error {
		for _, name := range [][]byte{messagesBucket, failuresBucket, orderingGroupsBucket, totalsBucket} {
			if _, err := tx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		// The error of Close is ignored, because the failure to create the buckets is more useful.
		_ = s.db.Close()
		return nil, fmt.Errorf("open outbox %s: %w", path, err)
	}
	return s, nil
}

// OpenExisting opens an outbox file, and fails if the file does not exist. Errors: [ErrInUse].
func OpenExisting(path string, opts ...Option) (*Store, error) {
	return openExisting(path, false, opts)
}

// OpenReadOnly opens an existing outbox file for inspection only. Errors: [ErrInUse].
func OpenReadOnly(path string) (*Store, error) { return openExisting(path, true, nil) }

func openExisting(path string, readOnly bool, opts []Option) (*Store, error) {
	if _, err := os.Stat(path); err != nil { // bbolt would create a missing file
		return nil, fmt.Errorf("open outbox: %w", err)
	}
	s, err := open(path, readOnly, opts)
	if err != nil {
		return nil, err
	}
	err = s.db.View(func(tx *bbolt.Tx) error {
		for _, name := range [][]byte{messagesBucket, failuresBucket, orderingGroupsBucket, totalsBucket} {
			if tx.Bucket(name) == nil {
				return fmt.Errorf("it is another kind of file: there are no %s in it", name)
			}
		}
		return nil
	})
	if err != nil {
		// The error of Close is ignored, because the failure to find the buckets is more useful.
		_ = s.db.Close()
		return nil, fmt.Errorf("open outbox %s: %w", path, err)
	}
	return s, nil
}

func open(path string, readOnly bool, opts []Option) (*Store, error) {
	s := &Store{maxMessages: 1_000_000, maxBytes: 1 << 30, retryAt: map[int64]time.Time{}}
	for _, set := range opts {
		set(s)
	}
	if s.maxMessages <= 0 || s.maxBytes <= 0 {
		return nil, fmt.Errorf("open outbox %s: %w: option Max: %d messages and %d bytes allow no message", path, client.ErrInvalid, s.maxMessages, s.maxBytes)
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: fileLockTimeout, ReadOnly: readOnly, FreelistType: bbolt.FreelistMapType})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, fmt.Errorf("open outbox %s: %w", path, ErrInUse)
	case err != nil:
		return nil, fmt.Errorf("open outbox %s: %w", path, err)
	}
	db.MaxBatchDelay = time.Millisecond // concurrent calls of Add share one disk sync, and a lone call waits only 1 ms
	s.db = db
	return s, nil
}

// Close closes the file. It may be called twice.
func (s *Store) Close() error { return s.db.Close() }

// encodeInt64 encodes n in big-endian order, so that keys sort by number.
func encodeInt64(n int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }

func decodeInt64(key []byte) int64 { return int64(binary.BigEndian.Uint64(key)) }

// readTotal returns a counter from the totals bucket, or 0 if the counter is missing.
func readTotal(tx *bbolt.Tx, name []byte) int64 {
	if b := tx.Bucket(totalsBucket).Get(name); len(b) == 8 {
		return decodeInt64(b)
	}
	return 0
}

// addToTotals adds to the stored counts of messages and bytes. The amounts may be negative.
func addToTotals(tx *bbolt.Tx, more int, bytes int64) error {
	return errors.Join(
		tx.Bucket(totalsBucket).Put(messageCountKey, encodeInt64(readTotal(tx, messageCountKey)+int64(more))), tx.Bucket(totalsBucket).Put(byteCountKey, encodeInt64(readTotal(tx, byteCountKey)+bytes)),
	)
}
