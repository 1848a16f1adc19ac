package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/usecases/backup"
)

const (
	// maxRounds bounds how often a backup begins again because retention has deleted what it was about to copy.
	maxRounds = 4
	// saveRatio is how many times its own size is copied before the manifest of an unfinished backup is stored again.
	saveRatio = 100
)

// Created is the outcome of [Archive.Create].
type Created struct {
	*Manifest
	Copied   int64 // bytes that were read from the server
	Uploaded int64 // bytes that were added to the backup location
}

// creation is a backup that is being made.
type creation struct {
	*Archive
	server *Server
	// earliest is just after the newest existing backup. IDs are times, and must increase even if a clock was ahead at that backup.
	earliest time.Time
	cutTime  time.Time // by the leaders' clocks

	mu      sync.Mutex // guards the following, and changes of the shards
	Created            // only its own goroutine changes a shard
	stored  map[string]int64
	saveAt  int64 // of Copied
}

// Create makes a backup. It copies only the data that no complete or interrupted backup has stored in the location. After an error, only
// the counts of the result are valid.
func (a *Archive) Create(ctx context.Context, server *Server) (Created, error) {
	c := &creation{Archive: a, server: server}
	cut, err := server.cut(ctx)
	if err != nil {
		return Created{}, err
	}
	if err := c.inherit(ctx, cut); err != nil {
		return Created{}, err
	}
	for round := 1; ; round++ {
		complete, err := c.round(ctx, cut)
		switch {
		case err != nil:
			return c.Created, err
		case complete:
			return c.Created, c.finish(ctx)
		case round == maxRounds:
			return Created{}, errors.New("retention deletes the log faster than it is copied: raise --rate, or retention-time and retention-bytes")
		}
		if cut, err = server.cut(ctx); err != nil {
			return Created{}, err
		}
	}
}

// inherit initializes the manifest with the stored data that belongs to the cluster's current history.
func (c *creation) inherit(ctx context.Context, cut backup.Cut) error {
	last, err := c.newest(ctx)
	if err != nil {
		return err
	}
	if last != nil && last.Series != cut.Series {
		return fmt.Errorf("%s has the backups of another cluster (%s, last on %s): give each cluster a folder or prefix of its own",
			c.Store, last.Cluster, last.Time.Format(time.RFC3339))
	}
	if last != nil && !cut.Copy.IsZero() && last.Time.After(cut.Copy) && !last.Copy.Equal(cut.Copy) {
		return fmt.Errorf("the server is a restored copy, and its original has made a backup in %s since, on %s: give the copy a place of its own. "+
			"If it replaces the original, run `metaq backup release`", c.Store, last.Time.Format(time.RFC3339))
	}
	c.Manifest = new(Manifest)
	if last != nil {
		c.earliest = last.Time.Add(time.Millisecond)
	}
	if begun := c.Unfinished(ctx); begun != nil && begun.Series == cut.Series && (last == nil || begun.Time.After(last.Time)) {
		c.Shards = begun.Shards
	} else if last != nil {
		for _, s := range last.Shards {
			s.Bases = s.Bases[len(s.Bases)-1:] // the new backup reaches back to the last one
		}
		c.Shards = last.Shards
	}
	if c.stored, err = c.objectSizes(ctx); err != nil {
		return err
	}
	c.adopt(cut)
	return c.eachShard(ctx, c.reconcile)
}

// newest is the newest manifest that is not damaged, or nil.
func (c *creation) newest(ctx context.Context) (*Manifest, error) {
	ids, err := c.IDs(ctx)
	for _, id := range slices.Backward(ids) {
		if m, err := c.Read(ctx, id); !errors.Is(err, ErrDamaged) {
			return m, err
		}
	}
	return nil, err
}

// adopt makes the manifest that of a cut.
func (c *creation) adopt(cut backup.Cut) {
	m := &Manifest{Series: cut.Series, Time: cut.Time, Cluster: cut.Cluster, Format: cut.Format, Names: cut.Names, ClusterID: cut.ClusterID, Copy: cut.Copy}
	c.cutTime = cut.Time
	if m.Time.Before(c.earliest) {
		m.Time = c.earliest
	}
	for _, at := range cut.Shards {
		s := c.shard(at.Name)
		if s == nil || s.SegmentBytes != at.SegmentBytes {
			s = &Shard{Name: at.Name, SegmentBytes: at.SegmentBytes}
		}
		s.Epoch, s.RingBytes, m.Shards = cut.Epochs[at.Name], max(s.RingBytes, at.RingBytes), append(m.Shards, s)
	}
	c.Manifest = m
}

func (c *creation) eachShard(ctx context.Context, f func(ctx context.Context, i int, s *Shard) error) error {
	g, ctx := errgroup.WithContext(ctx)
	for i, s := range c.Shards {
		g.Go(func() error {
			if err := f(ctx, i, s); err != nil {
				return fmt.Errorf("shard %s: %w", s.Name, err)
			}
			return nil
		})
	}
	return g.Wait()
}

// reconcile drops the parts that the backup location has lost, or that the shard no longer has. A recovery, a restore or a power cut may
// have changed the shard's history.
func (c *creation) reconcile(ctx context.Context, _ int, s *Shard) error {
	lost := func(o Object) bool { return c.stored[o.name()] != o.Stored }
	if i := slices.IndexFunc(s.Log, func(p Part) bool { return lost(p.Object) }); i >= 0 {
		s.Log = s.Log[:i]
	}
	for ; len(s.Log) > 0; s.Log = s.Log[:len(s.Log)-1] {
		_, err := c.server.log(ctx, s.Name, backup.LogRequest{After: &s.Log[len(s.Log)-1].Last})
		if err == nil {
			break
		}
		if !errors.Is(err, errHistory) {
			return err
		}
	}
	s.Bases = slices.DeleteFunc(s.Bases, func(b Base) bool { return slices.ContainsFunc(b.Objects, lost) || !s.covers(b) })
	return nil
}

// round copies new bases and then the logs, and says whether retention has left all that the bases need.
func (c *creation) round(ctx context.Context, cut backup.Cut) (complete bool, err error) {
	c.adopt(cut)
	before := c.Copied
	if err := c.eachShard(ctx, func(ctx context.Context, i int, s *Shard) error { return c.copyBase(ctx, s, cut.Shards[i]) }); err != nil {
		return false, err
	}
	if c.Copied > before { // the logs have to reach the bases
		if cut, err = c.server.cut(ctx); err != nil {
			return false, err
		}
		c.adopt(cut)
	}
	for i, s := range c.Shards {
		for j := range s.Bases {
			if b := &s.Bases[j]; b.Start > 0 && b.Time.IsZero() {
				b.Time = cut.Time
			}
		}
		c.advance(0, int64(max(cut.Shards[i].End-max(s.end(), cut.Shards[i].Start), 0)))
	}
	if err := c.eachShard(ctx, func(ctx context.Context, i int, s *Shard) error { return c.copyLog(ctx, s, cut.Shards[i]) }); err != nil {
		return false, err
	}
	for i, s := range c.Shards {
		if s.end() < cut.Shards[i].End || s.check(true) != nil {
			return false, nil
		}
		s.Log = slices.DeleteFunc(s.Log, func(p Part) bool { return p.From < s.Bases[0].Start })
	}
	return true, nil
}

// copyBase adds a base if retention has moved the start of the log since the last one.
func (c *creation) copyBase(ctx context.Context, s *Shard, at backup.ShardCut) (err error) {
	if s.hasBaseFrom(at.Start) {
		return nil
	}
	var b Base
	if at.Start > 0 {
		b, err = c.server.base(ctx, s.Name, func(piece []byte) (Object, error) {
			c.advance(0, int64(len(piece)))
			return c.put(ctx, piece)
		})
		if err != nil || s.hasBaseFrom(b.Start) { // the log of a new leader may start before that of the cut
			return err
		}
	}
	s.Bases = append(s.Bases, b)
	if len(s.Log) > 0 && s.Log[0].From > b.Start {
		s.Log, s.Bases = nil, []Base{b}
	}
	return nil
}

func (c *creation) copyLog(ctx context.Context, s *Shard, at backup.ShardCut) error {
	for s.end() < at.End {
		r := backup.LogRequest{From: s.end(), To: at.End}
		if n := len(s.Log); n > 0 {
			r.After = &s.Log[n-1].Last
		}
		frames, err := c.server.log(ctx, s.Name, r)
		if err != nil || len(frames) == 0 {
			return err
		}
		p, err := describe(frames, nil)
		if err != nil {
			return fmt.Errorf("the server has sent a damaged log: %w", err)
		}
		if p.Object, err = c.put(ctx, frames); err != nil {
			return err
		}
		if err := c.add(ctx, s, p); err != nil {
			return err
		}
	}
	return nil
}

// add appends a part to a log, and now and then stores how far the backup is.
func (c *creation) add(ctx context.Context, s *Shard, p Part) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := len(s.Log); n > 0 && !s.continues(s.Log[n-1], p) { // retention has deleted what lay between
		s.Log = nil
	}
	s.Log = append(s.Log, p)
	s.Bases = slices.DeleteFunc(s.Bases, func(b Base) bool { return b.Start < s.Log[0].From })
	if c.Copied < c.saveAt {
		return nil
	}
	b, err := c.encode()
	if err != nil {
		return err
	}
	c.saveAt = c.Copied + saveRatio*int64(len(b))
	return c.Store.Put(ctx, unfinishedName, b)
}

// put stores an object, unless the backup location already has it.
func (c *creation) put(ctx context.Context, content []byte) (Object, error) {
	packed := encoder().EncodeAll(content, make([]byte, 0, len(content)/2))
	o := Object{sum(content), int64(len(content)), int64(len(packed))}
	c.mu.Lock()
	known := c.stored[o.name()] == o.Stored
	c.mu.Unlock()
	if !known {
		if err := c.Store.Put(ctx, o.name(), packed); err != nil {
			return o, err
		}
	}
	c.advance(o.Bytes, 0)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Copied += o.Bytes
	if !known {
		c.stored[o.name()], c.Uploaded = o.Stored, c.Uploaded+o.Stored
	}
	return o, nil
}

// finish stores the manifest, which makes the backup complete, and tells the server.
func (c *creation) finish(ctx context.Context) error {
	if err := c.check(true); err != nil {
		return fmt.Errorf("no restore would read the manifest: %w", err)
	}
	b, err := c.encode()
	if err == nil {
		err = c.Store.Put(ctx, manifestName(c.ID()), b)
	}
	if err != nil {
		return err
	}
	_ = c.Store.Delete(ctx, unfinishedName) // the keys may not delete, and a file older than a manifest is ignored
	bytes, _ := c.Size()
	if err := c.server.report(ctx, backups.Backup{ID: c.ID(), Time: c.cutTime, Place: c.Store.String(), Bytes: bytes}); err != nil {
		return fmt.Errorf("backup %s is complete, but the server has not noted it: %w", c.ID(), err)
	}
	return nil
}
