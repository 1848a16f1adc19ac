package importer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/tools/importer/source"
	"github.com/metaqio/metaq/internal/usecases/imports"
	"github.com/metaqio/metaq/message"
)

const (
	// followPause is the least time between two looks at the queues. The catalog and the offsets are read each catalogPeriod.
	followPause, catalogPeriod = 500 * time.Millisecond, 5 * time.Second
	// pauseFactor lengthens the pause for a broker that answers slowly: 5.x scans its whole timer wheel for each answer about its state.
	pauseFactor = 20
	// shortRound is the longest round after which a copy counts as caught up with a broker that still gets messages. A round whose messages fit
	// into one request counts too, because no later one would be shorter.
	shortRound = 5 * time.Second
)

// Follow gives each broker of a plan its shard, and copies all brokers that are not switched. It returns when none is left, ctx ends or, with once,
// when each has caught up.
func (im *Importer) Follow(ctx context.Context, plan *Plan, once bool) error {
	var following []importing.Import
	for _, b := range plan.Brokers {
		var state importing.Import
		if b.Phase != "" && b.Phase != importing.Following {
			continue
		}
		if err := im.Target.Do(ctx, http.MethodPost, "/imports", imports.NewImport{Source: b.Source}, &state); err != nil {
			return fmt.Errorf("%s: %w", b.Shard, err)
		}
		following = append(following, state)
	}
	g, ctx := errgroup.WithContext(ctx)
	for _, state := range following {
		g.Go(func() error {
			return im.persist(ctx, state, func(ctx context.Context, j *job) error { return j.follow(ctx, once) })
		})
	}
	return g.Wait()
}

var errNotFollowing = errors.New("the broker is being switched")

func (j *job) follow(ctx context.Context, once bool) error {
	var limit *rate.Limiter
	if j.Rate > 0 {
		limit = rate.NewLimiter(rate.Limit(j.Rate), batchBytes)
	}
	var cataloged time.Time
	for copiedTo := int64(-1); ; {
		began, copies := time.Now(), j.copies
		var offsets map[source.Subscription]map[int32]int64
		var err error
		if once || time.Since(cataloged) >= catalogPeriod {
			offsets, err = j.readSource(ctx)
			cataloged, copiedTo = time.Now(), -1 // a new topic may have older messages
		}
		asked := time.Now()
		if err == nil {
			err = j.readRuntime(ctx)
		}
		pause := min(max(followPause, pauseFactor*time.Since(asked)), catalogPeriod)
		if err == nil && (j.runtime.LogEnd != copiedTo || len(j.verified) == 0) {
			err = j.copyMessages(ctx, limit)
			if j.runtime.Indexed {
				copiedTo = j.runtime.LogEnd
			}
		}
		if err == nil && offsets != nil {
			_, err = j.putOffsets(ctx, offsets, false)
		}
		switch {
		case errors.Is(err, errNotFollowing):
			j.report.leave()
			j.Say("%s is being switched, and is not followed any more", j.state.Shard)
			return nil
		case err != nil:
			return err
		case once && (time.Since(began) < j.shortRound || j.copies-copies <= 1):
			return nil
		}
		j.report.update(func(p *importing.Progress) { p.Problem = "" })
		if !once && !period.Sleep(ctx, pause) {
			return context.Cause(ctx)
		}
	}
}

// readSource copies all but messages and offsets, and returns the offsets. They are older than the messages that are copied next.
func (j *job) readSource(ctx context.Context) (offsets map[source.Subscription]map[int32]int64, err error) {
	if j.state.Phase != importing.Following {
		return nil, errNotFollowing
	}
	if err = j.followMaster(ctx); err == nil && j.state.Phase == importing.Following {
		if offsets, err = j.broker.Offsets(ctx); err == nil {
			err = j.copyCatalog(ctx)
		}
	}
	switch {
	case j.state.Phase != importing.Following:
		return nil, errNotFollowing
	case err != nil:
		return nil, err
	}
	return offsets, j.copyUsers(ctx)
}

// copyMessages copies what the queues have now. limit may be nil.
func (j *job) copyMessages(ctx context.Context, limit *rate.Limiter) error {
	queues, sealed, err := j.contents(ctx) // first, so that another importer cannot be ahead of the bounds
	if err != nil || sealed {
		return err
	}
	ranges, err := j.bounds(ctx)
	if err == nil {
		err = j.resume(ctx, ranges, queues)
	}
	if err != nil {
		return err
	}
	send := func(records apiclient.Bytes, count int64) error {
		for n := len(records); limit != nil && n > 0; n -= batchBytes {
			if err := limit.WaitN(ctx, min(n, batchBytes)); err != nil {
				return err
			}
		}
		j.copies++
		err := j.post(ctx, "/copy", records, nil)
		if err == nil {
			j.report.update(func(p *importing.Progress) { p.Lag, p.Problem = max(p.Lag-count, 0), "" })
		}
		return err
	}
	err = batched(send, func(b *batcher) error {
		return j.broker.Read(ctx, ranges, source.Visitor{
			Message: func(_ *message.Record, raw []byte) error { return b.add(raw) },
			Gap: func(r *source.Range, to int64) error {
				if err := b.flush(); err != nil {
					return err
				}
				j.reportExpired(r.Queue, max(r.Next, queues[r.Queue].End), to)
				return j.skip(ctx, []importing.Place{{Topic: r.Topic, Queue: r.ID, Offset: to}})
			},
		})
	})
	if err != nil {
		return err
	}
	for _, r := range ranges {
		j.verified[r.Queue] = true
	}
	j.report.update(func(p *importing.Progress) { p.Lag = 0 })
	return j.skip(ctx, compactedEnds(ranges))
}

// compactedEnds are where compacted queues end: their last offsets may have no message.
func compactedEnds(ranges []*source.Range) (ends []importing.Place) {
	for _, r := range ranges {
		if r.Sparse && r.Next < r.End {
			ends = append(ends, importing.Place{Topic: r.Topic, Queue: r.ID, Offset: r.End})
		}
	}
	return ends
}

// resume has each range begin where the shard's queue ends, and the queue skip what the broker no longer has. With new messages, and once after each
// start of the broker, a range begins one message earlier, which the shard compares with its copy.
func (j *job) resume(ctx context.Context, ranges []*source.Range, queues map[source.Queue]importing.Queue) error {
	if err := j.checkNoneLost(ctx, ranges, queues); err != nil {
		return err
	}
	var skips []importing.Place
	var messages, lag int64
	for _, r := range ranges {
		has := queues[r.Queue].End
		messages += r.End - r.Next
		switch {
		case r.Sparse:
			r.Next = has
		case has < r.Next:
			skips = append(skips, importing.Place{Topic: r.Topic, Queue: r.ID, Offset: r.Next})
			if has > 0 {
				j.reportExpired(r.Queue, has, r.Next)
			}
		case has > r.Next && (has < r.End || !j.verified[r.Queue]):
			r.Next = has - 1
		default:
			r.Next = has
		}
		lag += max(r.End-max(r.Next, has), 0)
	}
	j.report.update(func(p *importing.Progress) { p.Messages, p.Lag = messages, lag })
	return j.skip(ctx, skips)
}

// checkNoneLost has a final error if a queue of the source is shorter than its copy.
func (j *job) checkNoneLost(ctx context.Context, ranges []*source.Range, queues map[source.Queue]importing.Queue) error {
	ends := make(map[source.Queue]int64, len(ranges))
	for _, r := range ranges {
		ends[r.Queue] = r.End
	}
	shorter := func() (list []source.Queue) {
		for q, has := range queues {
			if t, moves := j.topics[q.Topic]; moves && q.ID < max(t.ReadQueueNums, t.WriteQueueNums) && has.End > ends[q] {
				list = append(list, q)
			}
		}
		return list
	}
	if shorter() == nil {
		return nil
	}
	if err := j.readCatalog(ctx); err != nil { // a topic may have been deleted just now
		return err
	}
	list := shorter()
	if list == nil {
		return nil
	}
	slices.SortFunc(list, source.Queue.Compare)
	var topics []string
	for _, q := range list {
		topics = append(topics, q.Topic)
	}
	q := list[0]
	return finalf("queue %d of topic %s ends at %d, but was copied up to %d: the source has lost messages, or the topic was made anew. "+
		"To copy them again, delete these topics with `metaq topic delete NAME --broker %s --discard`: %s",
		q.ID, q.Topic, ends[q], queues[q].End, j.state.Shard, Some(slices.Compact(topics)))
}

func (j *job) skip(ctx context.Context, positions []importing.Place) error {
	for part := range slices.Chunk(positions, offsetsAtOnce) {
		if err := j.post(ctx, "/skip", map[string]any{"queues": part}, nil); err != nil {
			return err
		}
	}
	return nil
}

// reportExpired reports messages that the broker deleted before they were read.
func (j *job) reportExpired(q source.Queue, from, to int64) {
	if to > from {
		j.Say("%s: the messages %d to %d of queue %d of topic %s have expired on the source before they were copied", j.state.Shard, from, to-1, q.ID, q.Topic)
		j.report.update(func(p *importing.Progress) { p.Expired += to - from })
	}
}
