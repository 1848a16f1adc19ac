package browse

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

const (
	followWait  = 5 * time.Second       // how long a shard waits for messages; new queues are seen after this time
	followPause = 10 * time.Millisecond // lets more messages arrive, so that a busy topic is not read message by message
	followBeat  = 15 * time.Second
)

// Follow tails a topic: it calls each with new messages until ctx ends or an error occurs. The first call is immediate, and further calls
// come at least every 15 s. Every page has a cursor for resuming. Without a cursor or a start position, Follow begins at the end.
func (m *Service) Follow(ctx context.Context, c *broker.Caller, topic string, q MessageQuery, each func(manage.Page[Message]) error) error {
	if q.From == "" && q.Cursor == "" {
		q.From = manage.Latest
	}
	q.From = cmp.Or(q.From, manage.Earliest) // for a shard that the cursor does not know
	s, err := m.newScan(c, topic, q)
	if err != nil {
		return err
	}
	step, release := memory.Part(ctx)
	page, err := m.NextPage(step, c, s)
	if err := manage.RequireAll(page.Missing, err); err != nil {
		return err
	}
	ctx, stop := context.WithCancelCause(ctx)
	var readers sync.WaitGroup
	defer readers.Wait()
	defer stop(nil)
	parts, followed := make(chan followedPart), map[string]bool{}
	for {
		for _, name := range m.manage.ChooseShards(q.Shard) {
			if !followed[name] {
				own := *s
				own.At, own.Wait, followed[name] = manage.Cursor{name: s.At[name]}, followWait, true
				readers.Go(func() { stop(m.followShard(ctx, c, name, &own, parts)) })
			}
		}
		page.Next = s.At.String()
		if err := m.auditStreamRead(ctx, c, topic, page.Items); err != nil {
			return err
		}
		if err := each(page); err != nil {
			return err
		}
		page.Items = nil
		release()
		select {
		case p := <-parts:
			page.Items, s.At[p.Shard], release = p.Items, p.Next, p.release
		case <-time.After(followBeat):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// followedPart is a part with the function that releases its memory.
type followedPart struct {
	manage.Part[Message]
	release func()
}

// followShard tails one shard, and retries while the shard is unavailable.
func (m *Service) followShard(ctx context.Context, c *broker.Caller, name string, s *Scan, parts chan<- followedPart) error {
	for ctx.Err() == nil {
		step, release := memory.Part(ctx)
		p, err := scanOp.On(step, m.manage, c, name, s)
		if err != nil || len(p.Items) == 0 {
			release()
		}
		_, exists := m.catalog.CatalogTopic(s.Topic)
		if refusal.Is(err, refusal.Unavailable, refusal.NotLeading, refusal.Busy) ||
			manage.IsAbsent(err) && (exists || message.IsLight(s.Topic)) {
			period.Sleep(ctx, time.Second)
			continue
		}
		if err != nil {
			return err
		}
		s.At[name] = p.Next
		if len(p.Items) > 0 {
			select {
			case parts <- followedPart{p, release}:
			case <-ctx.Done():
			}
		}
		if !p.More {
			period.Sleep(ctx, followPause)
		}
	}
	return nil
}
