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
	db       *bbolt.DB
	most     int
	mostSize int64

	mu            sync.Mutex // guards the following
	token         string     // identifies the current lease on taken messages
	until         time.Time
	resume        map[int64]time.Time // when lanes are tried again
	skippedPrefix skippedPrefix
}

// skippedPrefix is a prefix of the file that has nothing to send for some time, because its messages are refused or their lanes are
// backing off. Scans skip it meanwhile, since it may be long.
type skippedPrefix struct {
	to    int64 // number of its last message
	until time.Time
}

var _ outbox.Scanner = (*Store)(nil)

// Option configures a [Store].
type Option func(*Store)

// Max limits the number of stored messages and their total size in bytes. Default: 1,000,000 and 1 GiB.
func Max(messages int, bytes int64) Option {
	return func(s *Store) { s.most, s.mostSize = messages, bytes }
}

// Names of buckets, and keys of totals.
var (
	messages = []byte("messages")
	troubles = []byte("troubles")
	lanes    = []byte("lanes")
	totals   = []byte("totals")

	totalCount = []byte("messages")
	totalBytes = []byte("bytes")
)

// patience is how long Open waits for a process that is just ending.
const patience = time.Second

// Open opens an outbox file, and creates it if necessary. Errors: [ErrInUse].
func Open(path string, opts ...Option) (*Store, error) {
	s, err := open(path, false, opts)
	if err != nil {
		return nil, err
	}
	err = s.db.Update(func(tx *bbolt.Tx) error {
		for _, name := range [][]byte{messages, troubles, lanes, totals} {
			if _, err := tx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		_ = s.db.Close() // the first error counts
		return nil, fmt.Errorf("open outbox %s: %w", path, err)
	}
	return s, nil
}

// OpenExisting opens a file that is there already. Errors: [ErrInUse].
func OpenExisting(path string, opts ...Option) (*Store, error) { return openOld(path, false, opts) }

// OpenReadOnly opens an existing outbox file for inspection only. Errors: [ErrInUse].
func OpenReadOnly(path string) (*Store, error) { return openOld(path, true, nil) }

func openOld(path string, readOnly bool, opts []Option) (*Store, error) {
	if _, err := os.Stat(path); err != nil { // bbolt would make it
		return nil, fmt.Errorf("open outbox: %w", err)
	}
	s, err := open(path, readOnly, opts)
	if err != nil {
		return nil, err
	}
	err = s.db.View(func(tx *bbolt.Tx) error {
		for _, name := range [][]byte{messages, troubles, lanes, totals} {
			if tx.Bucket(name) == nil {
				return fmt.Errorf("it is another kind of file: there are no %s in it", name)
			}
		}
		return nil
	})
	if err != nil {
		_ = s.db.Close() // the first error counts
		return nil, fmt.Errorf("open outbox %s: %w", path, err)
	}
	return s, nil
}

func open(path string, readOnly bool, opts []Option) (*Store, error) {
	s := &Store{most: 1_000_000, mostSize: 1 << 30, resume: map[int64]time.Time{}}
	for _, set := range opts {
		set(s)
	}
	if s.most <= 0 || s.mostSize <= 0 {
		return nil, fmt.Errorf("open outbox %s: %w: option Max: %d messages and %d bytes leave no room for any", path, client.ErrInvalid, s.most, s.mostSize)
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: patience, ReadOnly: readOnly, FreelistType: bbolt.FreelistMapType})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, fmt.Errorf("open outbox %s: %w", path, ErrInUse)
	case err != nil:
		return nil, fmt.Errorf("open outbox %s: %w", path, err)
	}
	db.MaxBatchDelay = time.Millisecond // concurrent adds share one disk sync, and a single add hardly waits
	s.db = db
	return s, nil
}

// Close closes the file. It may be called twice.
func (s *Store) Close() error { return s.db.Close() }

// number is a key.
func number(n int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }

func parseNumber(key []byte) int64 { return int64(binary.BigEndian.Uint64(key)) }

// total reads one of the totals.
func total(tx *bbolt.Tx, name []byte) int64 {
	if b := tx.Bucket(totals).Get(name); len(b) == 8 {
		return parseNumber(b)
	}
	return 0
}

// count changes the totals.
func count(tx *bbolt.Tx, more int, bytes int64) error {
	return errors.Join(
		tx.Bucket(totals).Put(totalCount, number(total(tx, totalCount)+int64(more))), tx.Bucket(totals).Put(totalBytes, number(total(tx, totalBytes)+bytes)),
	)
}
