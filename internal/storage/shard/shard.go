package shard

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/stats"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/message"
)

// Stats are the shard's counters.
type Stats struct {
	Messages, Bytes, Entries stats.Counter // committed
	Dropped                  stats.Counter // messages that counted for nothing
	Duplicates               stats.Counter // messages answered with a substitute
	Unreadable               stats.Counter // commands and messages in the log that were skipped
	Append                   stats.Histogram
	Sync                     stats.Histogram
	Fold                     stats.Histogram
	Checkpoint               stats.Histogram
	Checkpoints              stats.Counter
}

// Shard is one replicated log with its views.
type Shard struct {
	opts  Options
	log   *commitlog.Log
	large largeRecords
	store *kv.Store
	node  *raftlog.Node
	Stats Stats

	reports *DiskReports

	folders   map[entry.Kind][]CommandView
	records   []Watcher   // among the views
	batched   []BatchView // among records
	unbatched []Watcher   // the rest of them
	admitters []Admitter  // the last one is Options.Queues
	looks     sync.Pool   // of *seen

	state stateLock // guards the views

	mu           sync.Mutex // guards the following
	waiting      []*Batch
	jobs         []func()
	writerActive bool
	overlapping  bool // the log writer waits for a sync, and for submitted
	late         bool // takeLate is to come
	stopped      error
	backpressure backpressure

	watch  watch       // detects that the log writer is stuck
	syncs  hangTracker // of all kinds
	events events
	extent extent

	tailWake  chan struct{} // wakes the tail's goroutine
	submitted chan struct{} // see overlap.go
	slow      atomic.Bool   // syncs are slow, so the shard's own goroutine writes the log

	raised     int           // the format that Options.Raise was given last; belongs to the log writer
	tail       tail          // belongs to the log writer
	fetching   atomic.Int32  // batches that wait for records
	resting    atomic.Bool   // everything is synced, and Run waits for wrote instead of its clock
	wrote      chan struct{} // something is to be synced again
	checkpoint checkpoint
	// remembering is held while the backup store is written.
	remembering sync.Mutex
	remembered  atomic.Int64            // the backup store is known to replace the log before this position
	applied     atomic.Int64            // position after the last folded frame
	leads       atomic.Uint64           // term in which this replica leads, 0: it does not
	full        atomic.Pointer[refusal] // nil while messages can be stored
	marked      atomic.Bool             // the marker file exists, see markAhead
	hurried     atomic.Bool             // see StopWaitingForSpace
	closing     sync.WaitGroup
	closed      chan struct{}

	snapshotPins snapshotPins
	logRepair    logRepair
}

// Open opens a shard: it recovers the log, loads the views' checkpoint and folds the rest.
func Open(o Options) (*Shard, commitlog.Recovery, error) {
	o.ensureDefaults()
	s := &Shard{opts: o, folders: map[entry.Kind][]CommandView{}, tailWake: make(chan struct{}, 1), wrote: make(chan struct{}, 1), closed: make(chan struct{})}
	s.reports, s.submitted = newDiskReports(), make(chan struct{}, 1)
	s.checkpoint.needed = make([]atomic.Int64, len(o.Views))
	s.tail.admission = Admission{Now: o.Now, Log: o.Log, shard: s}
	s.sortViews()
	rec, err := s.open()
	if errors.Is(err, syscall.EROFS) {
		err = fmt.Errorf("it has to be made or mended, but its file system is read-only; nothing was changed: make it writable (mount -o remount,rw), then start again: %w", err)
	}
	if err != nil && !s.alone() {
		err = classifyOpenError(err)
	}
	if err != nil {
		return nil, rec, errors.Join(fmt.Errorf("open shard %s: %w", o.Dir, err), s.closeParts())
	}
	s.closing.Go(s.runTail)
	s.closing.Go(s.repairLog)
	if o.Manual {
		s.completeBackupStore()
	} else {
		s.closing.Go(s.completeBackupStore)
		s.closing.Go(s.watchStore)
	}
	return s, rec, nil
}

// sortViews indexes the views by the commands and records that they fold.
func (s *Shard) sortViews() {
	for _, v := range s.views() {
		if c, ok := v.(CommandView); ok {
			for _, k := range c.Commands() {
				s.folders[k] = append(s.folders[k], c)
			}
		}
	}
	for _, v := range s.opts.Views {
		if a, ok := v.(Admitter); ok {
			s.admitters = append(s.admitters, a)
		}
		switch v := v.(type) {
		case BatchView:
			s.records, s.batched = append(s.records, v), append(s.batched, v)
		case RecordView:
			w := v.(Watcher) // one that does not say what it watches must not be skipped
			s.records, s.unbatched = append(s.records, w), append(s.unbatched, w)
		}
	}
	s.admitters = append(s.admitters, s.opts.Queues)
}

// watchStore ends the shard when the store of the views takes nothing more, be it idle.
func (s *Shard) watchStore() {
	select {
	case <-s.store.Failed():
		s.fail(s.store.Failure())
	case <-s.closed:
	}
}

// views are all views, in the order of folding.
func (s *Shard) views() []View {
	all := append([]View{s.opts.Queues}, s.opts.Views...)
	if s.opts.Keys != nil {
		all = append(all, s.opts.Keys)
	}
	return all
}

func (s *Shard) open() (rec commitlog.Recovery, err error) {
	o, fs := &s.opts, s.opts.FS
	if err := makeFolder(fs, o.Dir); err != nil {
		return rec, err
	}
	s.log, err = commitlog.Open(commitlog.Options{
		FS: fs, Dir: fs.PathJoin(o.Dir, "log"), SegmentBytes: o.SegmentBytes, RingBytes: o.RingBytes,
		Prewrite: o.Durability == Sync && !o.Manual, Alone: s.alone(), KnownSize: o.Established, KnownSynced: s.knownSynced(), Cache: o.Cache, Pacer: o.Pacer, Log: o.Log,
	})
	if err != nil {
		return rec, err
	}
	o.SegmentBytes = s.log.SegmentBytes() // a log keeps the size that it has
	if rec, err = s.recover(); err != nil {
		return rec, err
	}
	s.tellLost(rec.Gaps)
	if s.alone() { // nobody to wait for
		if err := s.followStart(); err != nil {
			return rec, err
		}
		return rec, s.lead()
	}
	s.openExtent()
	return rec, nil
}

// openNode recovers the log from where the views end, and has apply fold the rest.
func (s *Shard) openNode(at kv.Applied, apply func(raftlog.Entry) error) (rec commitlog.Recovery, err error) {
	o := &s.opts
	s.checkpoint.at.Store(int64(at.Position))
	s.checkpoint.started = at.Position
	s.applied.Store(int64(at.Position))
	ro := raftlog.Options{
		ID: o.ID, Voters: o.Voters, Founder: o.Founder, Refounded: o.Refounded, NameReused: o.NameReused, Established: o.Established,
		Log: s.log, FS: o.FS, StatePath: o.FS.PathJoin(o.Dir, stateName),
		Base: raftlog.Base{Position: at.Position, Index: at.Index, Term: at.Term},
		Now:  o.Now, Apply: apply, Look: s.look, Send: o.Send, Logger: o.Log, ElectionTicks: o.ElectionTicks, RequestedSync: s.syncInline,
	}
	if o.Durability == Sync {
		ro.Sync = s.syncInline
	}
	ro.Reached, _ = s.recorded(atEnd)
	ro.Boot = o.Boot
	if o.Boot == "" && o.FS == vfs.Default && !s.alone() {
		ro.Boot = bootOf(o.Dir)
	}
	if !s.alone() && !o.Manual {
		ro.AwaitSpace = s.waitForSpace
	}
	if o.Manual && o.ElectionTicks == 0 {
		ro.ElectionTicks, ro.NoCheckQuorum = 1<<20, true
	}
	s.node, rec, err = raftlog.Open(ro)
	return rec, err
}

// makeFolder makes a shard's folder, and sees to it that a power cut does not take it away again.
func makeFolder(fs vfs.FS, dir string) error {
	if err := fs.MkdirAll(dir, 0o750); err != nil && !errors.Is(err, syscall.EROFS) { // if it is missing, the next step says so
		return fmt.Errorf("make folder: %w", err)
	}
	parent := fs.PathDir(dir)
	d, err := fs.OpenDir(parent)
	if err != nil {
		return fmt.Errorf("open folder %s: %w", parent, err)
	}
	if err := errors.Join(d.Sync(), d.Close()); err != nil && !errors.Is(err, syscall.EROFS) {
		return fmt.Errorf("sync folder %s: %w", parent, err)
	}
	return nil
}

// RLock lets the caller read views until RUnlock. It must not be taken twice by one goroutine.
func (s *Shard) RLock() { s.state.RLock() }

// RUnlock ends RLock.
func (s *Shard) RUnlock() { s.state.RUnlock() }

// AssertUnlocked is for callers that need RLock only now and then. With the build tag "invariants", AssertUnlocked ends the process if the
// calling goroutine has the lock.
func (s *Shard) AssertUnlocked() { s.state.assertNotHeld() }

// Log is the shard's log, for reading.
func (s *Shard) Log() *commitlog.Log { return s.log }

// Applied is the position up to which the views are folded.
func (s *Shard) Applied() message.Position { return message.Position(s.applied.Load()) }

// Checkpointed is the position up to which the views are on the disk.
func (s *Shard) Checkpointed() message.Position { return message.Position(s.checkpoint.at.Load()) }

// stop has nothing accepted any more.
func (s *Shard) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped == nil {
		s.stopped = ErrStopped
	}
}

// Close ends the shard in order: what waits is processed, the log synced and a
// checkpoint written. It is safe to call twice.
func (s *Shard) Close() error {
	s.stop()
	select {
	case <-s.closed:
		return nil
	default:
	}
	failed := false
	s.finish(func() { failed = s.tail.failed }) // after everything that had been submitted
	s.store.StopWaitingForSpace()               // a checkpoint must no longer wait for free disk space
	s.checkpoint.writing.Wait()
	if !failed {
		s.finish(s.beginCheckpoint)
		s.checkpoint.writing.Wait()
	}
	if !s.alone() {
		s.finish(s.leaveReplicas)
	}
	err := s.checkpoint.err
	if !failed && err == nil && s.log.Synced() < s.log.Written() { // a checkpoint that is not written does not sync
		err = s.sync()
	}
	close(s.closed)
	s.closing.Wait()
	return errors.Join(err, s.closeParts())
}

// finish runs f as the log writer and waits for it, although the shard is stopped.
func (s *Shard) finish(f func()) {
	done := make(chan struct{})
	s.runJob(func() {
		defer close(done)
		f()
	})
	<-done
}

func (s *Shard) closeParts() error {
	var errs []error
	if s.node != nil {
		errs = append(errs, s.node.Close())
	}
	if s.store != nil {
		errs = append(errs, s.store.Close())
	}
	if s.extent.file != nil {
		errs = append(errs, s.extent.file.Close())
	}
	if s.log != nil {
		errs = append(errs, s.log.Close())
	}
	return errors.Join(errs...)
}

// fail stops the shard for good: the disk can't be trusted, or the log says something impossible.
func (s *Shard) fail(err error) {
	s.mu.Lock()
	first := s.stopped == nil
	if first {
		s.stopped = fmt.Errorf("%w: %w", ErrStopped, err)
	}
	s.mu.Unlock()
	if first {
		s.opts.Log.Error("shard stops", "dir", s.opts.Dir, "error", err)
		s.Abandon() // the node's stop waits for requests that wait for these batches
		s.opts.Failed(err)
	}
}

// failTail is fail for the log writer, which stops writing. With sync durability the unsynced frames are discarded, because none of them
// was acknowledged.
func (s *Shard) failTail(err error) {
	s.tail.failed = true
	s.fail(err)
	if s.opts.Durability == Sync && s.log.Err() != nil && !s.overlapping { // see commitOverlapping, after which failTail is called again
		s.log.Disown()
	}
}

// Failure is why the shard has stopped, or nil.
func (s *Shard) Failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stopped
}

// DiskUse is the share of the disk under the shard that is in use, 0 to 1, of what this process can use of it, as df
// shows it: blocks kept for the superuser count neither as used nor as free. 0 when it is not known.
func (s *Shard) DiskUse() float64 {
	u, err := s.opts.FS.GetDiskUsage(s.opts.Dir)
	if err != nil || u.UsedBytes+u.AvailBytes == 0 {
		return 0
	}
	return float64(u.UsedBytes) / float64(u.UsedBytes+u.AvailBytes)
}

// DiskSize is the size of the disk under the shard and what is free of it, in bytes; 0 when that is not known.
func (s *Shard) DiskSize() (total, free int64) {
	u, err := s.opts.FS.GetDiskUsage(s.opts.Dir)
	if err != nil {
		return 0, 0
	}
	return int64(u.TotalBytes), int64(u.AvailBytes)
}
