package archiving

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/broker/lifecycle/archiveread"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/object"
	"github.com/metaqio/metaq/internal/storage/view/archive"
	"github.com/metaqio/metaq/message"
)

// verifyTime is after how long a step of a verification ends.
const verifyTime = time.Second

// Cursor is the point at which a verification continues.
type Cursor struct {
	Series uint64
	Number int64
}

// Verified is the result of one call of [Service.Verify].
type Verified struct {
	Objects, Messages, Bytes int64
	Broken                   []Broken
	Next                     *Cursor // nil at the end
}

// Broken is an object that is missing or damaged.
type Broken struct {
	Object  string        `json:"object"`
	Shard   string        `json:"shard"`
	Topic   string        `json:"topic"`
	Problem string        `json:"problem"`
	Oldest  time.Time     `json:"oldest" doc:"The store time of its first message."`
	Newest  time.Time     `json:"newest" doc:"The same of its last one. A reset to a later time passes the object."`
	Queues  []BrokenRange `json:"queues"`
}

// BrokenRange is the offsets of a queue in a broken object.
type BrokenRange struct {
	Queue int32               `json:"queue"`
	From  message.QueueOffset `json:"from"`
	Until message.QueueOffset `json:"until" doc:"The first offset behind the object."`
}

// Verify reads whole objects of a topic, or of all if it is empty, for about a second. An error says that the bucket cannot be asked.
func (s *Service) Verify(ctx context.Context, topic string, from Cursor) (v Verified, _ error) {
	deadline := time.Now().Add(verifyTime)
	for _, series := range s.store.Archive.All() {
		if series.ID < from.Series || topic != "" && series.Topic != topic {
			continue
		}
		if series.ID > from.Series {
			from = Cursor{Series: series.ID}
		}
		for from.Number = max(from.Number, series.Live); from.Number < series.Next; from.Number++ {
			if v.Objects > 0 && time.Now().After(deadline) {
				v.Next = &from
				return v, nil
			}
			if err := s.verifyObject(ctx, series, from.Number, &v); err != nil && !errors.Is(err, archive.ErrForgotten) {
				return v, refusal.New(refusal.Internal, "the archive cannot be read: %v", err)
			}
		}
	}
	return v, nil
}

func (s *Service) verifyObject(ctx context.Context, series *archive.Series, number int64, v *Verified) error {
	o, err := s.store.Archive.Object(series, number)
	if err != nil {
		return err
	}
	if err = s.readWhole(ctx, o); err != nil && !archiveread.Broken(err) {
		return err
	}
	v.Objects, v.Messages, v.Bytes = v.Objects+1, v.Messages+o.Messages, v.Bytes+o.Bytes
	if err == nil {
		return nil
	}
	broken := Broken{Object: o.Name, Shard: s.store.Config().Name, Topic: series.Topic, Problem: err.Error()}
	broken.Oldest, broken.Newest = time.UnixMilli(o.Oldest).UTC(), time.UnixMilli(o.Newest).UTC()
	before := new(entry.Object)
	if number > series.Live {
		if before, err = s.store.Archive.Object(series, number-1); err != nil {
			return err
		}
	}
	for _, end := range o.Ends {
		if from := max(archive.EndOf(before, end.Queue), series.Queue(end.Queue).From); from < end.Offset {
			broken.Queues = append(broken.Queues, BrokenRange{end.Queue, from, end.Offset})
		}
	}
	v.Broken = append(v.Broken, broken)
	return nil
}

func (s *Service) readWhole(ctx context.Context, o *entry.Object) error {
	bucket := s.store.Config().Archive
	if bucket == nil {
		return config.ErrNoArchive
	}
	content, err := bucket.Get(ctx, o.Name, o.Bytes)
	if _, larger := errors.AsType[*bounded.Error](err); larger || err == nil && int64(len(content)) != o.Bytes {
		return fmt.Errorf("%w: it does not have the %d bytes that were stored", object.ErrDamaged, o.Bytes)
	}
	if err != nil {
		return err
	}
	messages := int64(0)
	t, err := object.Read(&s.codec, content, func(_ *object.Table, list object.Messages) error { messages += int64(len(list)); return ctx.Err() })
	if err == nil && (t.Name != o.Name || messages != o.Messages) {
		return fmt.Errorf("%w: it has the content of %s", object.ErrDamaged, t.Name)
	}
	return err
}
