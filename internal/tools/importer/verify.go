package importer

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/tools/importer/source"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// Report is the result of comparing the source with the target.
type Report struct {
	Queues      []*QueueReport `json:"queues"`
	Differences []string       `json:"differences"` // the first maxDifferences
	Omitted     int64          `json:"omitted,omitempty"`
}

// QueueReport is the part of a [Report] for one queue.
type QueueReport struct {
	Shard       string `json:"shard"`
	Topic       string `json:"topic"`
	Queue       int32  `json:"queue"`
	Compared    int64  `json:"compared"`
	Behind      int64  `json:"behind"` // messages that a running import has yet to take
	Differences int64  `json:"differences"`
}

const maxDifferences = 100

// verifier compares one broker with its shard.
type verifier struct {
	*job
	report *Report
	queues map[source.Queue]*QueueReport
	behind []string // topics that are still to be copied
}

// Verify compares each message, topic, group and offset of some brokers with their shards, and changes nothing.
func (im *Importer) Verify(ctx context.Context, imports []importing.Import) (*Report, error) {
	report := &Report{}
	for _, state := range imports {
		v := &verifier{job: im.newJob(state, nil), report: report, queues: map[source.Queue]*QueueReport{}}
		for _, step := range []func(context.Context) error{v.readRuntime, v.readCatalog, v.compareCatalog, v.compareQueues, v.compareWaiting, v.compareOffsets} {
			if err := step(ctx); err != nil {
				return nil, fmt.Errorf("%s: %w", state.Shard, err)
			}
		}
		for _, q := range slices.SortedFunc(maps.Keys(v.queues), source.Queue.Compare) {
			report.Queues = append(report.Queues, v.queues[q])
		}
	}
	return report, nil
}

func (v *verifier) differs(format string, args ...any) {
	if len(v.report.Differences) == maxDifferences {
		v.report.Omitted++
		return
	}
	v.report.Differences = append(v.report.Differences, v.state.Shard+": "+fmt.Sprintf(format, args...))
}

func (v *verifier) queue(q source.Queue) *QueueReport {
	if v.queues[q] == nil {
		v.queues[q] = &QueueReport{Shard: v.state.Shard, Topic: q.Topic, Queue: q.ID}
	}
	return v.queues[q]
}

// compareCatalog asks only whether topics and groups exist once the switch has changed them on the source. Groups may differ between brokers.
func (v *verifier) compareCatalog(ctx context.Context) error {
	changes, err := v.define(ctx, definitions.Request{Set: v.definitions(), DryRun: true, KeepExisting: v.state.Phase != importing.Following})
	for _, c := range changes {
		isMissing, isTopic := c.Action == definitions.Create, c.Kind == "topic"
		switch {
		case isMissing && isTopic && v.state.Phase != importing.Moved && (message.IsRetryTopic(c.Name) || message.IsDLQTopic(c.Name)):
			v.behind = append(v.behind, c.Name) // a broker makes them with their first message, so that is lag
		case isMissing:
			v.differs("%s %s is missing", c.Kind, c.Name)
		case isTopic:
			v.differs("%s %s differs: %s", c.Kind, c.Name, strings.Join(c.Details, "; "))
		}
	}
	return err
}

// compare has the shard look for records.
func (v *verifier) compare(ctx context.Context, fill func(*batcher) error) error {
	var found []importing.Difference // of the sending goroutine until batched returns
	var more int64
	counts := map[source.Queue]int64{}
	err := batched(func(records apiclient.Bytes, _ int64) error {
		var page manage.Page[importing.Difference]
		err := v.post(ctx, "/compare", apiclient.Query{Body: records}, &page)
		for _, d := range page.Items {
			counts[source.Queue{Topic: d.Topic, ID: d.Queue}]++
			if len(found) < maxDifferences {
				found = append(found, d)
			} else {
				more++
			}
		}
		return err
	}, fill)
	for q, n := range counts {
		v.queue(q).Differences += n
	}
	for _, d := range found {
		v.differs("message %d of queue %d of topic %s: %s", d.Offset, d.Queue, d.Topic, d.What)
	}
	v.report.Omitted += more
	return err
}

func (v *verifier) compareQueues(ctx context.Context) error {
	queues, sealed, err := v.contents(ctx)
	if err != nil {
		return err
	}
	ranges, err := v.bounds(ctx)
	if err != nil {
		return err
	}
	progress, ends := importing.Progress{}, map[source.Queue]int64{}
	for _, r := range ranges {
		taken := queues[r.Queue].End
		ends[r.Queue] = r.End
		if sealed {
			taken = queues[r.Queue].Swept
		}
		if v.state.Phase != importing.Moved {
			v.queue(r.Queue).Behind, r.End = max(r.End-max(taken, r.Next), 0), min(r.End, taken)
		}
		progress.Messages += max(r.End-r.Next, 0)
	}
	for _, q := range slices.SortedFunc(maps.Keys(queues), source.Queue.Compare) {
		copied := queues[q].End
		if sealed {
			copied = queues[q].Cut
		}
		if copied > ends[q] && !definitions.IsSystemTopic(q.Topic) && !slices.Contains(v.state.Without, q.Topic) {
			v.queue(q).Differences++
			v.differs("queue %d of topic %s ends at %d on the source, and its copy at %d", q.ID, q.Topic, ends[q], copied)
		}
	}
	progress.Lag = progress.Messages
	return v.compare(ctx, func(b *batcher) error {
		return v.broker.Read(ctx, ranges, source.Visitor{Message: func(rec *message.Record, raw []byte) error {
			v.queue(source.Queue{Topic: string(rec.Topic), ID: rec.QueueID}).Compared++
			if progress.Lag--; progress.Lag%10_000 == 0 {
				v.Progress(v.state.Shard, progress)
			}
			return b.add(raw)
		}})
	})
}

// compareWaiting looks for delayed messages and open transactions, which move last.
func (v *verifier) compareWaiting(ctx context.Context) error {
	if v.state.Phase != importing.Moved {
		return nil
	}
	delayed, err := v.broker.Delayed(ctx)
	if err == nil {
		err = delayed.BeginRound(ctx)
	}
	if err != nil {
		return err
	}
	return v.compare(ctx, func(b *batcher) error {
		visit := func(rec *message.Record) error {
			if source.Property(rec, message.PropertyTimerDeleteKey) != "" || !v.moves(source.Property(rec, message.PropertyRealTopic)) {
				return nil
			}
			v.queue(source.Queue{Topic: string(rec.Topic), ID: rec.QueueID}).Compared++
			return b.addRecord(rec)
		}
		if err := delayed.Read(ctx, visit); err != nil {
			return err
		}
		return v.broker.OpenTransactions(ctx, visit)
	})
}

// compareOffsets finds, before the switch, the groups that would skip messages, and after it those that have no offset. A lower offset only repeats messages.
func (v *verifier) compareOffsets(ctx context.Context) error {
	if len(v.report.Differences) > 0 { // their topics or groups may be missing
		return nil
	}
	for _, name := range v.behind {
		delete(v.topics, name)
	}
	offsets, err := v.broker.Offsets(ctx)
	if err != nil {
		return err
	}
	changes, err := v.putOffsets(ctx, offsets, true)
	if err == nil && !v.state.Phase.Serves() {
		offsets, err = v.broker.Offsets(ctx) // a running import may have copied newer ones meanwhile
	}
	for _, c := range changes {
		switch now := offsets[source.Subscription{Group: c.Group, Topic: c.Topic}][c.Queue]; {
		case v.state.Phase.Serves() && c.Stored < 0 && now > 0:
			v.differs("group %s has no offset in queue %d of topic %s", c.Group, c.Queue, c.Topic)
		case !v.state.Phase.Serves() && c.Stored > now:
			v.differs("group %s is at %d in queue %d of topic %s, and on the source at %d", c.Group, c.Stored, c.Queue, c.Topic, now)
		}
	}
	return err
}
