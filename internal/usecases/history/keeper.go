package history

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/stats"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

// Request is what the leader asks of another node. Its fields are part of the protocol between nodes. Without Get and Put, it asks for the spans.
type Request struct {
	Now  int64 // the leader's time, by which files expire
	Get  *Span
	Put  *Span
	File []byte // the content of the file to store
}

// Answer is a node's answer to a [Request].
type Answer struct {
	Spans []Span
	File  []byte
}

// Peer sends a request to another node, which passes it to [Keeper.Serve].
type Peer func(context.Context, Request) (Answer, error)

// Options are what a Keeper needs.
type Options struct {
	FS    vfs.FS
	Path  string        // the folder's path; the folder is created with the first file
	Peers func() []Peer // the other nodes
	Log   *slog.Logger
}

// Keeper saves the history on the disks of all nodes, and loads the history when its node becomes leader.
type Keeper struct {
	// History has the points while the node leads.
	History History
	// Errors counts the failures of this node's disk.
	Errors stats.Counter

	opts   Options
	folder folder
	due    chan struct{}

	mu      sync.Mutex // guards the following
	leading bool
	primed  bool // a sample has woken Lead, which needs its time
}

// NewKeeper makes a keeper. It does not touch the disk.
func NewKeeper(o Options) *Keeper {
	return &Keeper{opts: o, folder: folder{fs: o.FS, path: o.Path}, due: make(chan struct{}, 1)}
}

// Add records a sample while Lead runs. It does not wait for the disk.
func (k *Keeper) Add(s *sample.Sample) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.leading { // the next term would take the time of a late sample for the present
		return
	}
	if k.History.Add(s) || !k.primed {
		k.primed = true
		select {
		case k.due <- struct{}{}:
		default:
		}
	}
}

// DiskBytes is the size of this node's files.
func (k *Keeper) DiskBytes() int64 { return k.folder.bytes.Load() }

// Lead loads, saves and distributes points until ctx ends. It then saves the last samples, and frees the memory.
func (k *Keeper) Lead(ctx context.Context) {
	k.setLeading(true)
	defer k.History.reset()
	defer k.save()
	defer k.setLeading(false)
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.due:
			k.synchronize(ctx)
		}
	}
}

func (k *Keeper) setLeading(leading bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.leading, k.primed = leading, false
}

// synchronize gives the memory, this node's disk and the disks of the other nodes the same points. The next call repeats whatever has failed.
func (k *Keeper) synchronize(ctx context.Context) {
	now := k.save()
	if now == 0 {
		return
	}
	k.loadFiles(ctx, now)
	for _, peer := range k.opts.Peers() {
		if err := k.exchange(ctx, peer, now); err != nil {
			k.opts.Log.Debug("a node takes no part in the history", "error", err)
		}
	}
	k.History.age(now) // only now, because a merged point would cover the points that other nodes have in its gaps
	k.report(k.folder.prune(now))
}

// save writes the points that the disk lacks, and returns the time of the newest sample.
func (k *Keeper) save() (now int64) {
	now, points := k.History.checkpoint()
	if len(points) == 0 {
		return now
	}
	files, err := k.folder.list()
	for i := 0; i < len(points) && err == nil; i++ {
		if points[i].coveredBy(files) {
			continue
		}
		if file := k.History.encode(points[i]); file != nil {
			err = k.folder.write(points[i], file)
		}
	}
	k.report(err)
	return now
}

// loadFiles reads the files whose points the memory lacks.
func (k *Keeper) loadFiles(ctx context.Context, now int64) {
	files, err := k.folder.list()
	k.report(err)
	for _, s := range files {
		if ctx.Err() != nil || s.expired(now) || k.History.has(s) {
			continue
		}
		if _, d, err := k.folder.read(s); k.report(err) {
			k.History.load(s, d)
		}
	}
}

// exchange fetches the points that only the peer has, and sends the points that the peer lacks.
func (k *Keeper) exchange(ctx context.Context, peer Peer, now int64) error {
	theirs, err := peer(ctx, Request{Now: now})
	if err != nil {
		return err
	}
	for _, s := range theirs.Spans {
		if s.expired(now) || k.History.has(s) {
			continue
		}
		got, err := peer(ctx, Request{Now: now, Get: &s})
		if err != nil {
			return err
		}
		if d, err := decodeFile(got.File); err == nil { // the peer has deleted a damaged file
			k.History.load(s, d)
			k.report(k.folder.write(s, got.File))
		}
	}
	k.report(k.folder.prune(now))
	ours, err := k.folder.list()
	k.report(err)
	for _, s := range ours {
		if s.coveredBy(theirs.Spans) {
			continue
		}
		if file, _, err := k.folder.read(s); k.report(err) {
			if _, err := peer(ctx, Request{Now: now, Put: &s, File: file}); err != nil {
				return err
			}
		}
	}
	return nil
}

// Serve handles a [Request] from the leader.
func (k *Keeper) Serve(r Request) (a Answer, err error) {
	switch {
	case r.Get != nil:
		a.File, _, err = k.folder.read(*r.Get)
		k.report(err)
		return a, nil // the leader goes on with the other files
	case r.Put != nil:
		err = errors.Join(k.folder.write(*r.Put, r.File), k.folder.prune(r.Now))
	default:
		a.Spans, err = k.folder.list()
	}
	k.report(err)
	return a, err
}

// report counts and logs a disk error. It returns true if err is nil.
func (k *Keeper) report(err error) bool {
	if err != nil {
		k.Errors.Add(1)
		k.opts.Log.Warn("the history of the charts cannot use the disk, and may have gaps after a restart", "error", err)
	}
	return err == nil
}
