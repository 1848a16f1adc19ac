package moveback

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/tools/importer"
	"github.com/metaqio/metaq/internal/tools/importer/source"
	"github.com/metaqio/metaq/message"
)

// pullMessages is what a pull from MetaQ asks for.
const pullMessages = 256

// Result counts what one run has copied.
type Result struct {
	Messages, Delayed int64
}

// run is one call of Copy.
type run struct {
	*Plan
	messages, delayedMessages atomic.Int64
	receiving                 sync.Map // the topics to which producers have sent since the plan was made
}

// Copy carries out a plan that has no blockers. It fails if producers still send, because their later messages would stay behind.
func (p *Plan) Copy(ctx context.Context) (Result, error) {
	r := &run{Plan: p}
	var total int64
	for _, t := range p.Topics {
		total += t.Messages + t.Delayed
	}
	commit := func(ctx context.Context, q *queue) error { return q.commit(ctx) }
	queues := func() error { return each(ctx, p.queues, r.copyQueue) }
	err := p.step("copying", total, func() error {
		for _, step := range []func() error{
			func() error { return each(ctx, p.brokers, p.define) },
			func() error { return each(ctx, p.queues, commit) }, // a consumer that starts too early must not begin at the end
			queues,
			func() error { return each(ctx, p.queues, commit) },
			r.requireQuiet, // a delayed message that is copied too early could no longer be recalled
			func() error { return r.copyDelayed(ctx) },
			queues,
			func() error { return r.checkUnchanged(ctx) },
			r.requireQuiet,
		} {
			if err := step(); err != nil {
				return err
			}
		}
		return nil
	})
	return Result{r.messages.Load(), r.delayedMessages.Load()}, err
}

// step runs work, and reports its progress meanwhile.
func (p *Plan) step(name string, total int64, work func() error) error {
	p.progress.done.Store(0)
	p.progress.total.Store(total)
	ended, tick := make(chan error, 1), time.NewTicker(time.Second)
	defer tick.Stop()
	go func() { ended <- work() }()
	for {
		select {
		case err := <-ended:
			return err
		case <-tick.C:
			done := p.progress.done.Load()
			p.Progress(name, done, max(done, p.progress.total.Load()))
		}
	}
}

// read visits the messages of a queue in MetaQ from one offset up to another, except those that RocketMQ has got as delayed ones.
func (p *Plan) read(ctx context.Context, q *queue, next, end int64, visit func(*message.Record) error) error {
	var r message.Record
	for next < end {
		pulled, err := p.Source.PullRecords(ctx, admin.ConsumerGroup, q.from, next, int(min(end-next, pullMessages)), 0)
		if err == nil && pulled.Next <= next {
			err = fmt.Errorf("there is no message at offset %d, although the queue ended at %d", next, end)
		}
		for rest := pulled.Bytes; err == nil && len(rest) > 0; {
			var n int
			if n, err = r.Parse(rest); err == nil {
				rest, err = rest[n:], r.CheckBody()
			}
			if err == nil && int64(r.QueueOffset) < end && !p.hasAsDelayed(&r) {
				err = visit(&r)
			}
		}
		if err != nil {
			return fmt.Errorf("%v: %w", q, err)
		}
		next = pulled.Next
	}
	return nil
}

func (p *Plan) hasAsDelayed(r *message.Record) bool {
	if !wasDelayed(r) {
		return false
	}
	_, copied := p.delayed.Load(originOfDelayed(new(admin.ToMessage("", r))))
	return copied
}

// isOfProducers is false for the topics that consumers and the server write to.
func isOfProducers(topic string) bool {
	return !message.IsRetryTopic(topic) && !message.IsDLQTopic(topic)
}

// copyQueue copies what a queue has now. It sends one message at a time, because RocketMQ's threads would reorder several.
func (r *run) copyQueue(ctx context.Context, q *queue) error {
	low, end, err := r.Source.Bounds(ctx, q.from)
	if err != nil {
		return fmt.Errorf("%v: %w", q, err)
	}
	return r.read(ctx, q, max(q.next(), low), end, func(original *message.Record) error {
		offset := int64(original.QueueOffset)
		if offset >= q.end && isOfProducers(q.from.Topic) && !wasDelayed(original) {
			r.receiving.Store(q.from.Topic, nil)
		}
		converted, err := r.convert(ctx, q, original, q.originOf(offset))
		if err != nil {
			return fmt.Errorf("offset %d: %w", offset, err)
		}
		at, err := q.broker.Send(ctx, q.to, converted)
		if err == nil {
			q.observe(at, q.originOf(offset))
			r.messages.Add(1)
			r.progress.done.Add(1)
		}
		return err
	})
}

// timerKey identifies a delayed message in MetaQ while it waits.
type timerKey struct {
	shard    string
	position int64
}

func keyOf(t *admin.Timer) timerKey { return timerKey{t.Broker, t.Position} }

// listDelayed lists the delayed messages of the topics that are copied.
func (p *Plan) listDelayed(ctx context.Context) ([]admin.Timer, error) {
	timers, _, err := p.Source.Timers(ctx, "", math.MaxInt)
	if i := slices.IndexFunc(timers, func(t admin.Timer) bool { return t.Problem != "" }); i >= 0 {
		return nil, fmt.Errorf("the delayed message at position %d of %s cannot be read: %s", timers[i].Position, timers[i].Broker, timers[i].Problem)
	}
	return slices.DeleteFunc(timers, func(t admin.Timer) bool {
		stays := len(p.topics[t.Topic][t.Broker]) == 0
		if stays {
			p.list("the delayed messages for these topics stay behind", t.Topic)
		}
		return stays
	}), err
}

// convertDelayed returns the copy of a delayed message and its queue. The queue is nil if RocketMQ has the message. Errors: unfitError.
func (p *Plan) convertDelayed(ctx context.Context, t *admin.Timer) (*queue, *message.Record, error) {
	m, err := p.Source.TimedMessage(ctx, *t)
	if err != nil {
		return nil, nil, fmt.Errorf("the delayed message at position %d of %s: %w", t.Position, t.Broker, err)
	}
	origin := originOfDelayed(&m)
	if _, copied := p.delayed.Load(origin); copied {
		return nil, nil, nil
	}
	queues := p.topics[t.Topic][t.Broker]
	q := queues[int(max(t.Queue, 0))%len(queues)]
	r, err := p.convert(ctx, q, recordOf(&m), origin)
	if err == nil {
		err = q.broker.delay(r, time.UnixMilli(t.Due), time.Now())
	}
	return q, r, err
}

func (r *run) copyDelayed(ctx context.Context) error {
	timers, err := r.listDelayed(ctx)
	if err != nil {
		return err
	}
	return each(ctx, timers, func(ctx context.Context, t admin.Timer) error {
		q, converted, err := r.convertDelayed(ctx, &t)
		if q == nil || err != nil {
			return err
		}
		if _, err := q.broker.Send(ctx, q.to, converted); err != nil {
			return err
		}
		r.delayed.Store(source.Property(converted, PropertyOrigin), nil)
		r.delayedMessages.Add(1)
		r.progress.done.Add(1)
		return nil
	})
}

// checkUnchanged looks for sends that have not entered a queue of the plan: to new topics and queues, with a delay, or in a transaction.
func (r *run) checkUnchanged(ctx context.Context) error {
	topics, err := r.Source.Topics(ctx)
	if err != nil {
		return err
	}
	for _, t := range topics {
		for _, c := range t.Brokers {
			if r.isCopied(&t) && isOfProducers(t.Name) && len(r.topics[t.Name][c.Broker]) < int(c.WriteQueues) {
				r.receiving.Store(t.Name, nil)
			}
		}
	}
	timers, err := r.listDelayed(ctx)
	for _, t := range timers {
		if !r.timers[keyOf(&t)] && isOfProducers(t.Topic) {
			r.receiving.Store(t.Topic, nil)
		}
	}
	if err == nil {
		err = r.checkUndecided(ctx)
	}
	if err == nil && len(r.Blockers) > 0 {
		err = errors.New(r.Blockers[0])
	}
	return err
}

func (r *run) requireQuiet() error {
	var topics []string
	for topic := range r.receiving.Range {
		topics = append(topics, fmt.Sprint(topic))
	}
	if len(topics) == 0 {
		return nil
	}
	slices.Sort(topics)
	return fmt.Errorf("these topics still get messages, so stop their producers: %s", importer.Some(topics))
}
