package archiving

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/object"
	"github.com/metaqio/metaq/internal/storage/view/archive"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// After a loss of the catalog, a topic's series is made anew from the objects in its folder.

const (
	recoverTime  = 5 * time.Second // of one step
	recoveryLife = time.Minute     // after a longer pause, a recovery begins again
)

// Recovered is the state of a recovery on one shard.
type Recovered struct {
	Shard    string   `json:"shard"`
	Done     bool     `json:"done" doc:"Otherwise repeat the request."`
	Read     int64    `json:"read_bytes"`
	Total    int64    `json:"total_bytes" doc:"Of the objects that have to be read."`
	Objects  int64    `json:"objects" doc:"That this request has added to the catalog."`
	Messages int64    `json:"messages" doc:"In these objects."`
	Earlier  int64    `json:"earlier_objects" doc:"Of an earlier topic with the name. They are left out."`
	Damaged  []string `json:"damaged,omitempty" doc:"Objects that are left out."`
}

// recovery is what has been read of a topic's folder, in the order of the log.
type recovery struct {
	topic   string
	id      uint64
	used    time.Time
	seen    map[string]bool
	chain   []entry.AddObject // of the last topic with the name
	ends    map[int32]message.QueueOffset
	last    message.Position
	earlier int64
	damaged []string
}

// Recover reads the objects of a topic for some seconds. Once it has read all, it puts those into the catalog that are missing there.
func (s *Service) Recover(ctx context.Context, topic string) (state Recovered, _ error) {
	state.Shard = s.store.Config().Name
	err := s.withCatalogLock(ctx, func() error {
		t, exists := s.store.Topic(topic)
		state.Done = !exists
		if !exists {
			return nil
		}
		if err := s.checkRecoverable(&t); err != nil {
			return err
		}
		files, known, err := s.listObjects(ctx, topic)
		if state.Done = !slices.ContainsFunc(files, func(f objectstore.File) bool { return !known[f.Name] }); err != nil || state.Done {
			return err
		}
		if r := s.recovery; r == nil || r.topic != topic || r.id != t.ID || time.Since(r.used) > recoveryLife {
			s.recovery = &recovery{topic: topic, id: t.ID, seen: map[string]bool{}, ends: map[int32]message.QueueOffset{}, last: -1}
		}
		r := s.recovery
		defer func() { r.used = time.Now() }()
		if err := s.readObjects(ctx, r, files, &state); err != nil || !state.Done {
			return err
		}
		return s.replaceSeries(ctx, r, known, &state)
	})
	return state, err
}

func (s *Service) checkRecoverable(t *entry.Topic) error {
	series := s.store.Archive.Of(t.Name)
	switch {
	case s.store.Config().Archive == nil:
		return conflict(config.ErrNoArchive.Error(), "first give it the address that it had")
	case !slices.Contains(s.outlastingTopics(), t.Name):
		return conflict("topic "+t.Name+" is not archived", "first give it the retention.time that it had")
	case series != nil && series.Own > series.First:
		return conflict("topic "+t.Name+" has objects that belong to the server that this one is a copy of", "`metaq archive read` prints all objects")
	}
	return nil
}

// listObjects returns the files of a topic's folder without orphans and the objects of deleted topics, and the names in its series.
func (s *Service) listObjects(ctx context.Context, topic string) (files []objectstore.File, known map[string]bool, err error) {
	known, foreign, planned := map[string]bool{}, map[string]bool{}, s.store.Archive.Planned()
	for _, series := range s.store.Archive.All() {
		for n := series.First; n < series.Next && object.Folder(series.Topic) == object.Folder(topic); n++ {
			o, err := s.store.Archive.Object(series, n)
			if err != nil && !errors.Is(err, archive.ErrForgotten) {
				return nil, nil, err
			}
			if err == nil {
				known[o.Name], foreign[o.Name] = true, series.Deleted || series.Topic != topic
			}
		}
	}
	if files, err = s.store.Config().Archive.List(ctx, s.folder()+"/"+object.Folder(topic)); err != nil {
		return nil, nil, refusal.New(refusal.Internal, "the archive cannot be listed: %v", err)
	}
	return slices.DeleteFunc(files, func(f objectstore.File) bool {
		_, orphan := planned[f.Name]
		return orphan || foreign[f.Name] || !strings.HasSuffix(f.Name, object.Suffix)
	}), known, nil
}

// readObjects goes on with the files that it has not read, until its time is over.
func (s *Service) readObjects(ctx context.Context, r *recovery, files []objectstore.File, state *Recovered) error {
	deadline, listed := time.Now().Add(recoverTime), map[string]bool{}
	for _, f := range files {
		listed[f.Name], state.Total = true, state.Total+f.Size
		if !r.seen[f.Name] && time.Now().Before(deadline) {
			if err := s.readObject(ctx, r, f.Name); errors.Is(err, object.ErrDamaged) {
				r.damaged = append(r.damaged, f.Name)
			} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return refusal.New(refusal.Internal, "%s cannot be read: %v", f.Name, err)
			}
			r.seen[f.Name] = true
		}
		if r.seen[f.Name] {
			state.Read += f.Size
		}
	}
	r.chain = slices.DeleteFunc(r.chain, func(add entry.AddObject) bool { return !listed[add.Object.Name] }) // they have expired meanwhile
	state.Done, state.Earlier, state.Damaged = state.Read == state.Total, r.earlier, r.damaged
	return nil
}

func (s *Service) readObject(ctx context.Context, r *recovery, name string) error {
	content, err := s.store.Config().Archive.Get(ctx, name, object.MaxBytes)
	if err != nil {
		return err
	}
	add, table, err := object.Describe(&s.codec, content, r.last) // an object may repeat messages of the one before it
	if err != nil || table.Topic != r.topic || table.Name != name || add.Object.Messages == 0 {
		return err
	}
	if slices.ContainsFunc(add.Starts, func(at entry.QueueAt) bool { return at.Offset < r.ends[at.Queue] }) { // the topic was made anew
		r.earlier, r.chain = r.earlier+int64(len(r.chain)), nil
		clear(r.ends)
	}
	for _, end := range add.Object.Ends {
		r.ends[end.Queue] = end.Offset
	}
	r.chain, r.last = append(r.chain, add), add.Object.Last
	return nil
}

// replaceSeries may be repeated after a failure, because it deletes no object.
func (s *Service) replaceSeries(ctx context.Context, r *recovery, known map[string]bool, state *Recovered) error {
	var objects, messages int64
	for _, add := range r.chain {
		if !known[add.Object.Name] {
			objects, messages = objects+1, messages+add.Object.Messages
		}
	}
	if objects == 0 {
		return nil
	}
	if err := cmp.Or(s.checkReplaceable(r), s.store.RequireFormat(ctx, entry.FormatRetention)); err != nil {
		return err
	}
	s.registry.Changing.Lock() // a new topic of the name has other messages at these offsets
	defer s.registry.Changing.Unlock()
	commands, err := s.alignQueues(r)
	if err == nil {
		err = s.store.Do(ctx, append(commands, &entry.PlanObject{Topic: r.topic, Restart: true})...)
	}
	if err != nil {
		return err
	}
	s.store.Shard.CheckpointNow() // deletes the topic's time index
	id := s.store.Archive.Of(r.topic).ID
	for some := range slices.Chunk(r.chain, max(maxRecoveredEnds/(2*len(r.ends)+16), 1)) {
		commands = commands[:0]
		for _, add := range some { // a plan without its object would have that deleted as an orphan, so they share an entry
			add.Series = id
			commands = append(commands, &entry.PlanObject{Topic: r.topic, Name: add.Object.Name}, &add)
		}
		if err := s.store.Do(ctx, commands...); err != nil {
			return fmt.Errorf("record the objects of topic %s: %w", r.topic, err)
		}
	}
	state.Objects, state.Messages = objects, messages
	s.recheck.Store(true)
	return nil
}

// checkReplaceable refuses to drop an object from the catalog that the recovery could not read.
func (s *Service) checkReplaceable(r *recovery) error {
	series := s.store.Archive.Of(r.topic)
	if series == nil {
		return nil
	}
	for n := series.Live; n < series.Next; n++ {
		o, err := s.store.Archive.Object(series, n)
		if err != nil {
			return err
		}
		if !r.seen[o.Name] || slices.Contains(r.damaged, o.Name) {
			return conflict(o.Name+" is in the catalog, but damaged or not in the topic's folder", "see `metaq archive verify`")
		}
	}
	return nil
}

// maxRecoveredEnds bounds the offsets in one entry. The names and numbers of an object take as much as 16.
const maxRecoveredEnds = 1024

// alignQueues checks that the topic continues its objects, and returns the command that moves its empty queues behind them.
func (s *Service) alignQueues(r *recovery) ([]entry.Command, error) {
	t, _ := s.store.Topic(r.topic)
	skip := &entry.SkipOffsets{Topic: r.topic}
	for _, id := range slices.Sorted(maps.Keys(r.ends)) {
		end := r.ends[id]
		w, exists := s.store.Window(r.topic, id)
		if !exists || t.ID != r.id {
			return nil, conflict(fmt.Sprint("the objects have messages of queue ", id), "first give topic "+r.topic+" its queues back")
		}
		continues, err := s.continues(w.Queue, min(end, w.High), r.last)
		switch {
		case err != nil:
			return nil, err
		case !continues || w.High < end && w.Low < w.High || r.last >= s.store.Shard.Applied():
			return nil, conflict(fmt.Sprintf("queue %d of topic %s has other messages at the offsets of its objects", id, r.topic),
				"delete the topic once they are consumed, and create it with --perm r")
		case w.High < end && t.Perm&config.PermWrite != 0:
			return nil, conflict("the queues of topic "+r.topic+" have to move behind its objects", "first stop sends with `metaq topic update --perm r`")
		case w.High < end:
			skip.Items = append(skip.Items, entry.QueueAt{Queue: id, Offset: end})
		}
	}
	if skip.Items == nil {
		return nil, nil
	}
	return []entry.Command{skip}, nil
}

// continues reports whether the log's messages before an offset, if it has any, are no newer than a position.
func (s *Service) continues(q *queue.Queue, end message.QueueOffset, last message.Position) (bool, error) {
	if end <= q.Indexed() {
		return true, nil
	}
	found, err := s.store.RawEntries(q, end-1, make([]queue.Entry, 1))
	return len(found) == 0 || found[0].Offset >= end || found[0].Position <= last, err
}

func conflict(text, next string) error {
	return &refusal.Error{Reason: refusal.Conflict, Text: text, Next: next}
}
