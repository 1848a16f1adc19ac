package kv

import (
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Sizes in bytes. The cache is small on purpose: recent index chunks are kept by
// the queue view itself, and what is older is read in order.
const (
	cacheBytes    = 8 << 20
	memTableBytes = 16 << 20
)

// ErrFull means that a checkpoint was given up because the disk is full and there was no time to wait (see [Store.StopWaitingForSpace]).
var ErrFull = errors.New("no room for the checkpoint of the views")

// ErrDamaged means that the store's files are inconsistent, after a power cut during its creation or a disk fault. The error names the
// file. [Open] returns it, as does any later read or write that finds damage; the store then accepts no more writes, and the next Open
// fails at once. The views can be rebuilt from the log.
var ErrDamaged = errors.New("view store is damaged")

// Store is an ordered key-value store whose content is a prefix of the log.
// All methods may be called from any goroutine.
type Store struct {
	Reader
	db      opaque
	applied Applied
	kept    atomic.Int64 // no record from here on is kept
	state   *state
	fs      vfs.FS
	dir     string
}

// Open opens the store in dir, making it when there is none. Errors: [ErrDamaged], [ErrNewer], and those of the disk.
func Open(fs vfs.FS, dir string, log *slog.Logger) (_ *Store, err error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	state := newState(fs, dir, log)
	defer func() {
		if p := recover(); p != nil { // the engine's way to say that it cannot go on
			fatal, ok := p.(fatalError)
			if cause, _ := p.(error); state.broken.Load() != nil && errors.Is(cause, *state.broken.Load()) {
				fatal, ok = "sync folder", true
			}
			if !ok {
				panic(p)
			}
			err = state.fatal(fatal)
		}
		if err != nil {
			err = fmt.Errorf("open view store %s: %w", dir, err)
		}
	}()
	if err := recordedDamage(fs, dir); err != nil {
		return nil, err
	}
	d := &disk{fs, state, newScratch()}
	o := options(d, state)
	defer o.Cache.Unref()
	state.existed = exists(fs, dir)
	if o.FormatMajorVersion, err = formatOf(d, dir); err != nil {
		return nil, err
	}
	if err := d.sweep(dir); err != nil {
		return nil, err
	}
	db, err := pebble.Open(dir, o)
	if err != nil {
		return nil, state.openError(err)
	}
	s := &Store{Reader: Reader{db}, db: db, state: state, fs: o.FS, dir: dir}
	err = o.FS.MkdirAll(s.path(""), 0o750)
	if err == nil {
		err = errors.Join(s.loadApplied(), s.loadKept(), s.loadOwners())
	}
	if pebble.IsCorruptionError(err) {
		err = damage(err)
	}
	if err != nil {
		s.StopWaitingForSpace()
		return nil, errors.Join(err, s.Close())
	}
	state.broken.Store(nil) // it has not come in the way
	state.open.Store(true)
	return s, nil
}

// options are the engine's.
func options(fs vfs.FS, state *state) *pebble.Options {
	o := &pebble.Options{
		FS:           fs,
		Cache:        pebble.NewCache(cacheBytes),
		DisableWAL:   true,
		MemTableSize: memTableBytes,
		// Each checkpoint's table spans all queues, so a compaction rewrites the whole level below it. By default that would follow every second
		// checkpoint, and take a tenth of a busy server's time; now it follows every eighth.
		L0CompactionThreshold: 16,
		L0StopWritesThreshold: 32,
		Logger:                logger{state},
		EventListener: &pebble.EventListener{
			BackgroundError: state.background,
			DataCorruption:  state.corrupted,
		},
	}
	o.ApplyCompressionSettings(state.compression)
	// There is one compaction at a time, always. Pebble's own scheduler looks ten times a second whether there may be more by now.
	o.CompactionConcurrencyRange = func() (lower, upper int) { return 1, 1 }
	o.Experimental.CompactionScheduler = pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()
	return o
}

func (s *Store) loadApplied() error {
	return s.Get(appliedKey, func(v []byte) (err error) {
		s.applied, err = parseApplied(v)
		return err
	})
}

// Applied returns the point in the log that the store had reached when it was opened; zero for a new store.
func (s *Store) Applied() Applied { return s.applied }

// NewBatch begins a set of changes. Every batch ends in Commit.
//
//go:noinline
func (s *Store) NewBatch() *Batch { return &Batch{b: pebbleDB(s).NewBatch(), store: s} }

// Commit atomically applies b, together with the point in the log that its changes reflect. The changes are durable once Flush has
// returned.
func (s *Store) Commit(b *Batch, at Applied) error {
	b.Set(appliedKey, at.append(nil))
	return s.commit(b)
}

// CommitDerived applies b without changing the applied position. It is for data that follow from what the store has already, and that a
// crash may lose.
func (s *Store) CommitDerived(b *Batch) error { return s.commit(b) }

func (s *Store) commit(b *Batch) error {
	if err := s.state.failure(); err != nil {
		b.keep(err)
	}
	if b.err != nil {
		return errors.Join(b.err, b.b.Close())
	}
	if err := s.state.unlessAbandoned(func() error { return pebbleBatch(b).Commit(pebble.NoSync) }); err != nil {
		return fmt.Errorf("commit to view store: %w", err)
	}
	return b.b.Close()
}

// Flush returns when everything that was committed before the call is on the disk. While the disk is full, it waits. An
// error is final: the store takes no further batch.
func (s *Store) Flush() error {
	if err := s.state.failure(); err != nil {
		return err
	}
	var done <-chan struct{}
	err := s.state.unlessAbandoned(func() (err error) { done, err = pebbleDB(s).AsyncFlush(); return err })
	if err != nil {
		return fmt.Errorf("flush view store: %w", err)
	}
	select {
	case <-done:
		return nil
	case <-s.state.failed:
		return fmt.Errorf("flush view store: %w", s.state.err)
	}
}

// Failed is closed when the store takes nothing more, and Failure says why. Reads go on.
func (s *Store) Failed() <-chan struct{} { return s.state.failed }

// Failure is nil while the store works.
func (s *Store) Failure() error { return s.state.failure() }

// DistrustUnreadable makes an I/O error that outlasts the retries of a read count as damage. It is for a store that can be replaced
// without a loss.
func (s *Store) DistrustUnreadable() { s.state.distrustsUnreadable.Store(true) }

// StopWaitingForSpace makes current and later calls of Flush fail with ErrFull instead of waiting for free disk space. It is for shutdown, and may be
// called once.
func (s *Store) StopWaitingForSpace() { close(s.state.hurry) }

// Close closes the store without flushing; what was not flushed is folded again. The engine of a disk that has failed is left alone: it can't be
// stopped any more.
func (s *Store) Close() error {
	closed := make(chan error, 1)
	select {
	case <-s.state.stuck:
	default:
		go func() { closed <- s.db.Close() }()
	}
	select {
	case err := <-closed:
		if err != nil {
			return fmt.Errorf("close view store: %w", err)
		}
	case <-s.state.stuck: // before, or by what it is still doing in the background
		s.state.left.Store(true)
		return s.state.unlock() // it writes nothing more, and the store may be opened again
	}
	return nil
}

// PrefixEnd is the first key after all that begin with prefix; nil when there is none.
func PrefixEnd(prefix []byte) []byte {
	end := append([]byte(nil), prefix...)
	for i := len(end) - 1; i >= 0; i-- {
		if end[i]++; end[i] != 0 {
			return end[:i+1]
		}
	}
	return nil
}

// logger passes the engine's messages on; its progress reports are of no use to an operator.
type logger struct{ *state }

// fatalError is the panic value that carries the engine's fatal message to Open.
type fatalError string

func (l logger) Infof(format string, args ...any) {}

func (l logger) Errorf(format string, args ...any) {
	l.log.Error("view store", "error", fmt.Sprintf(format, args...))
}

// Fatalf is called by the engine when it cannot go on; it must not return. When the disk is the reason, it is the
// background that calls, and whoever waits for it is told. Anything else is a file that is not what it has to be.
func (l logger) Fatalf(format string, args ...any) {
	text := fatalError("view store: " + fmt.Sprintf(format, args...))
	if err := l.broken.Load(); err != nil && l.open.Load() {
		l.abandon(l.fatal(text))
		select {} // the process is about to end
	}
	l.damaged(errors.New(string(text)))
	panic(text)
}

// fatal combines the engine's fatal message with its cause.
func (s *state) fatal(text fatalError) error {
	if err := s.broken.Load(); err != nil {
		return fmt.Errorf("%s: %w", text, *err)
	}
	return fmt.Errorf("%w: %s", ErrDamaged, text)
}
