package archiving

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/object"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

const (
	// collectTime is how long messages that do not fill an object wait for more, unless retention wants their segment.
	collectTime = 10 * time.Minute
	// windowBytes is how much of the log is read for all queues in turn, so that the caches still have it for the last one.
	windowBytes = 8 << 20
	indexStep   = 256
	readBytes   = 1 << 20
	// An upload may take putTime, and a second for each slowestRate bytes.
	putTime     = 10 * time.Second
	slowestRate = 512 << 10
)

// uploader uploads and deletes objects during one term as leader. Only one goroutine uses it.
type uploader struct {
	*Service
	names     map[string]string // by topic: planned, and never sent
	unsent    *upload
	token     string // the current leader's token for the owner file
	stored    string // the last token that the archive has acknowledged
	probe     probe
	idle      idle
	uncleaned error
	records   []byte
}

// upload is an object that is not recorded yet. Its content never changes, since a request that has timed out may still arrive.
type upload struct {
	topic   string
	content []byte
	add     entry.AddObject
}

// idle is the state in which a round has found nothing to do.
type idle struct {
	closed, wanted message.Position
	changes        int64
	config         *config.Config
	period         int64
}

// round uploads one object of each topic that is due, and reports whether there may be more. An error in one topic does not delay the
// others.
func (u *uploader) round(ctx context.Context) (more bool, failed error) {
	topics, early := u.archivedTopics()
	if len(topics) == 0 {
		u.unsent = nil
		u.first.Store(int64(nowhere))
		return false, nil
	}
	if err := u.send(ctx); err != nil {
		return false, err
	}
	segments := u.store.Shard.Log().Segments()
	closed := segments[segmentOf(segments, u.store.Shard.Applied())].Start
	now := idle{closed, message.Position(u.wanted.Load()), u.store.Topics.Changes(), u.store.Config(), time.Now().UnixNano() / int64(u.collectFor()/8)}
	if now == u.idle {
		return false, nil
	}
	moment := u.store.Ages.Look()
	ages, first, waits := moment.OfSegments(segments), nowhere, false
	for i, topic := range topics {
		b, err := u.backlogOf(topic)
		if err == nil && i >= early && b.first() >= now.wanted {
			continue
		}
		if err == nil {
			first = min(first, b.first())
			u.first.Store(min(int64(first), u.first.Load()))
		}
		switch {
		case err != nil:
		case b.series == nil: // from now on, even a leader without the setting keeps the topic's messages
			more, err = true, u.store.Do(ctx, &entry.PlanObject{Topic: topic})
		case b.first() >= closed:
		case b.first() >= b.firstOpen: // objects are in the order of the log, so all queues wait for the transaction
			waits = true
		case b.first() < max(now.wanted, segments[0].Start) || b.bytes() >= object.FullBytes || ages[segmentOf(segments, b.first())] >= u.collectFor().Milliseconds():
			more, err = true, u.build(ctx, b, min(closed, b.firstOpen))
		}
		if err != nil {
			failed = cmp.Or(failed, fmt.Errorf("topic %s: %w", topic, err))
		}
		if err := cmp.Or(ctx.Err(), u.send(ctx)); err != nil {
			return false, err
		}
	}
	u.first.Store(int64(first))
	if failed == nil && u.store.Config().Archive == nil {
		failed = config.ErrNoArchive
	}
	if !more && !waits && failed == nil {
		u.idle = now
	}
	return more, failed
}

// collectFor returns how long to collect messages for an object. The time ends before a segment is compressed, which makes reading it more
// costly.
func (u *uploader) collectFor() time.Duration {
	if after := u.store.Config().CompressAfter; after != nil && after() > 0 {
		return min(collectTime, after()/2)
	}
	return collectTime
}

// folder is where the shard stores new objects.
func (s *Service) folder() string {
	c := s.store.Config()
	return object.Folder(cmp.Or(c.ArchiveOwner, c.Cluster)) + "/" + object.Folder(c.Name)
}

// build makes the next object of a topic from the log before a position.
func (u *uploader) build(ctx context.Context, b *backlog, end message.Position) error {
	c, name := u.store.Config(), u.names[b.topic]
	if err := u.checkOwner(ctx); err != nil && !errors.Is(err, ErrMoved) { // a server that was moved must not fill its disk
		return err
	}
	if name == "" {
		name = fmt.Sprintf("%s/%s/%020d-%016x%s", u.folder(), object.Folder(b.topic), b.first(), rand.Uint64(), object.Suffix)
		if err := u.store.Do(ctx, &entry.PlanObject{Topic: b.topic, Name: name}); err != nil {
			return err
		}
		u.names[b.topic] = name
	}
	w := object.NewWriter(&u.codec, name, c.Name, b.topic, b.first())
	for from := b.first(); from < end && !w.Full(); from = b.first() {
		if err := u.addWindow(ctx, w, b, min(from+windowBytes, end)); err != nil {
			return err
		}
	}
	delete(u.names, b.topic)
	u.unsent, u.records = &upload{topic: b.topic}, nil
	u.unsent.content, u.unsent.add = w.Finish()
	u.unsent.add.Series = b.series.ID
	return nil
}

// addWindow adds the messages of all queues before a position, within the budget of disk reads.
func (u *uploader) addWindow(ctx context.Context, w *object.Writer, b *backlog, end message.Position) error {
	permit, err := u.store.ServerPermit(ctx)
	if err != nil {
		return err
	}
	defer permit.Release()
	for i := range b.cursors {
		for c := &b.cursors[i]; len(c.entries) > 0 && c.entries[0].Position < end; {
			n, bytes := 0, 0
			for ; n < len(c.entries) && c.entries[n].Position < end && bytes < readBytes; n++ {
				bytes += int(c.entries[n].Size)
			}
			if err := u.addRecords(permit, w, c.queue, c.entries[:n]); err != nil {
				return err
			}
			c.entries = c.entries[n:]
			if err := cmp.Or(c.fill(u.store, 0, indexStep), permit.Pace(ctx)); err != nil {
				return err
			}
		}
	}
	return nil
}

// addRecords refuses a damaged record: the log's scrub, or another replica, may still mend it.
func (u *uploader) addRecords(permit *diskbudget.Permit, w *object.Writer, q *queue.Queue, entries []queue.Entry) (err error) {
	if u.records, err = u.store.AppendRecordsIn(permit, u.records[:0], entries, false); err != nil {
		return err
	}
	rest := u.records
	for _, e := range entries {
		var r message.Record
		n, err := r.Parse(rest)
		if err == nil {
			err = r.CheckBody()
		}
		if err == nil && (n != int(e.Size) || r.Position != e.Position || r.QueueOffset != e.Offset || r.QueueID != q.ID()) {
			err = errors.New("it does not match the index")
		}
		if err != nil {
			return fmt.Errorf("the disk has damaged the message at position %d, see metaq doctor: %w", e.Position, err)
		}
		if q.Isolation().IsAborted(e.Offset) {
			w.AddAborted(&r)
		} else {
			w.Add(rest[:n], &r)
		}
		rest = rest[n:]
	}
	return nil
}

// send uploads and records the object that waits, if there is one.
func (u *uploader) send(ctx context.Context) error {
	u.dropAbandoned()
	if u.unsent == nil {
		return nil
	}
	bucket, o := u.store.Config().Archive, &u.unsent.add.Object
	if bucket == nil {
		return config.ErrNoArchive
	}
	limited, cancel := context.WithTimeout(ctx, putTime+time.Duration(o.Bytes/slowestRate)*time.Second)
	defer cancel()
	if err := bucket.Put(limited, o.Name, u.unsent.content); err != nil {
		return fmt.Errorf("store %s: %w", o.Name, err)
	}
	u.Uploads.Add(1)
	u.UploadedBytes.Add(o.Bytes)
	u.dropAbandoned()
	if u.unsent == nil {
		return nil
	}
	if err := u.store.Do(ctx, &u.unsent.add); err != nil {
		return fmt.Errorf("record %s: %w", o.Name, err)
	}
	u.store.Log.Debug("object archived", "object", o.Name, "messages", o.Messages, "bytes", o.Bytes)
	u.unsent = nil
	return nil
}

// dropAbandoned discards a pending upload with messages that an operator has abandoned, because consumers may have skipped them.
func (u *uploader) dropAbandoned() {
	u.store.Shard.RLock()
	defer u.store.Shard.RUnlock()
	if u.unsent == nil {
		return
	}
	start := u.store.Queues.Start()
	if t := u.store.Queues.Topic([]byte(u.unsent.topic)); t != nil {
		start = t.Start()
	}
	if u.unsent.add.Object.First < start {
		u.unsent = nil
	}
}

// uses reports whether a planned object may still be added.
func (u *uploader) uses(name string) bool {
	return u.unsent != nil && u.unsent.add.Object.Name == name || slices.Contains(slices.Collect(maps.Values(u.names)), name)
}
