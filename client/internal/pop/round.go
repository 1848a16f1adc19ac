package pop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/client/internal/backoff"
	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/client/internal/receipt"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// source is a topic at one of its brokers, whose messages are popped together.
type source struct {
	*cluster.Broker
	r     *Receiver
	sub   *protocol.SubscriptionData
	names receipt.Source

	// The following are guarded by the receiver's mu.
	asked   bool    // it is to tell when there is something
	problem error   // why it did not, the last time
	left    []*poll // nobody waits for them now
	lost    string  // attempt ID of an ordered pop whose response was lost; repeating it returns the same messages
}

// Find looks up the brokers of the subscribed topics. After an error, some are missing, and the caller should retry soon.
func (r *Receiver) Find(ctx context.Context) error {
	var before, found []*source
	if known := r.sources.Load(); known != nil {
		before = *known
	}
	var missing []error
	for topic, sub := range r.o.Subscriptions {
		to, err := r.m.Routes.Existing(ctx, topic)
		switch {
		case err != nil:
			missing = append(missing, err)
			continue
		case len(to.Read) == 0:
			missing = append(missing, fmt.Errorf("receive from %s: %w", r.m.Namespace.Unwrap(topic), cluster.ErrNoQueue))
		}
		for i, p := range to.Read {
			if i > 0 && p.Broker == to.Read[i-1].Broker {
				continue
			}
			at := slices.IndexFunc(before, func(s *source) bool { return s.Broker == p.Broker && s.sub == sub })
			if at >= 0 {
				found = append(found, before[at])
			} else {
				found = append(found, &source{Broker: p.Broker, r: r, sub: sub, names: receipt.Source{Group: r.m.Group, Topic: sub.Topic, Broker: p.Name}})
			}
		}
	}
	r.sources.Store(&found)
	if len(found) > 0 {
		r.o.Found() // the others may come
	}
	if len(found) > len(before) {
		r.mu.Lock()
		r.wake()
		r.mu.Unlock()
	}
	return errors.Join(missing...)
}

// readySources returns the sources that may have something, each time another one first, and how long they may be waited for. Those of brokers
// that fail are left alone for a while, unless there are no others.
func (r *Receiver) readySources() ([]*source, time.Duration) {
	all := *r.sources.Load()
	now := time.Now().UnixNano()
	first := int(r.roundRobin.Add(1))
	good := make([]*source, 0, len(all))
	for i := range all {
		if s := all[(first+i)%len(all)]; s.Broker.Usable(now) {
			good = append(good, s)
		}
	}
	switch len(good) {
	case len(all):
		return good, group.LongPollTimeout
	case 0:
		return all, backoff.Max
	}
	return good, backoff.Max
}

// round asks for messages, and waits for some if there are none. If there is one source only, it is told to wait with its answer. Of several none
// is: each might answer, and the application would have more than it wants. So they tell when there is something, and the next round gets it.
func (r *Receiver) round(ctx context.Context, n int) ([]*Lease, error) {
	r.mu.Lock()
	news := r.news // first: a source may be found while the others are asked
	r.mu.Unlock()
	sources, longPoll := r.readySources()
	switch {
	case len(sources) == 0:
		return nil, fmt.Errorf("the topics are gone: %w", cluster.ErrNoQueue)
	case len(sources) == 1 && len(r.o.Subscriptions) == 1:
		return r.pop(ctx, sources[0], n, longPoll)
	}
	var answering []*source
	var problems []error
	for _, s := range sources {
		got, err := r.pop(ctx, s, n, 0)
		switch {
		case len(got) > 0:
			return got, nil
		case err == nil:
			answering = append(answering, s)
		case !cluster.Transient(err):
			return nil, err
		default:
			problems = append(problems, err)
		}
	}
	if len(answering) == 0 {
		return nil, errors.Join(problems...)
	}
	return nil, r.listen(ctx, answering, longPoll, news)
}

// popWithin is how much of the time of a caller a server may wait: the answer is to be there before the caller goes.
func popWithin(ctx context.Context, longPoll time.Duration) time.Duration {
	if end, ok := ctx.Deadline(); ok {
		left := time.Until(end)
		longPoll = min(longPoll, left-min(left/10, 500*time.Millisecond))
	}
	return max(longPoll, 0)
}

// pop asks a source for messages, or takes what comes for calls that were cancelled.
func (r *Receiver) pop(ctx context.Context, s *source, n int, longPoll time.Duration) ([]*Lease, error) {
	p, news := s.takeUp(true)
	if p == nil {
		k, err := s.Greeted(ctx)
		if err != nil {
			return nil, s.recordFailure(ctx, err)
		}
		p = s.begin(k, n, popWithin(ctx, longPoll))
	}
	for !p.answered() {
		select {
		case <-p.done:
		case <-news:
			var other *poll
			if other, news = s.takeUp(false); other != nil {
				s.leave(p)
				p = other
			}
		case <-ctx.Done():
			s.leave(p)
			return nil, ctx.Err()
		}
	}
	if p.err != nil && !errors.Is(p.err, cluster.ErrRefused) || errors.Is(p.err, cluster.ErrLeaderless) {
		return nil, s.recordFailure(ctx, p.err)
	}
	s.RecordSuccess()
	got := p.got
	if len(got) > n { // a cancelled call wanted more, or an ordered queue repeats the larger batch of another call
		got, p.got = got[:n:n], got[n:]
		if r.o.Ordered {
			p.before = slices.DeleteFunc(slices.Clone(got), func(l *Lease) bool { return !l.sameQueue(p.got[0]) })
		}
		s.leave(p)
	}
	return got, p.err
}

// request builds the header of a pop.
func (s *source) request(n int, longPoll time.Duration) *protocol.PopMessageRequest {
	o := &s.r.o
	h := &protocol.PopMessageRequest{
		ConsumerGroup: []byte(s.r.m.Group), Topic: []byte(s.sub.Topic), QueueId: -1, MaxMsgNums: int32(n), InvisibleTime: o.Invisible.Milliseconds(),
		PollTime: longPoll.Milliseconds(), ExpType: []byte(s.sub.ExpressionType), Exp: []byte(s.sub.SubString), Order: o.Ordered, Bname: []byte(s.Name),
	}
	if !o.FromFirst {
		h.InitMode = 1
	}
	if o.Ordered {
		s.r.mu.Lock()
		h.AttemptId = []byte(cmp.Or(s.lost, message.NewUniqueKey()))
		s.lost = ""
		s.r.mu.Unlock()
	}
	return h
}

// recordFailure records that a broker does not respond, unless ctx has ended. The topic's route may have changed as well.
func (s *source) recordFailure(ctx context.Context, err error) error {
	if ctx.Err() == nil {
		s.FailsOver(err)
		s.RecordFailure(time.Now())
		s.r.m.Routes.RefreshAsync(s.sub.Topic)
	}
	return err
}

// listen waits until a source has messages or the wait times out. Each source is asked once, however many calls wait.
func (r *Receiver) listen(ctx context.Context, sources []*source, longPoll time.Duration, news <-chan struct{}) error {
	r.mu.Lock()
	var silent []*source
	for _, s := range sources {
		if !s.asked {
			s.asked, s.problem = true, nil
			silent = append(silent, s)
		}
	}
	r.mu.Unlock()
	for _, s := range silent {
		s.ask(ctx, longPoll)
	}
	select {
	case <-news:
	case <-ctx.Done():
		return ctx.Err()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range sources {
		if s.problem != nil {
			return s.problem
		}
	}
	return nil
}

// ask asks a source to notify the receiver when it has messages.
func (s *source) ask(ctx context.Context, longPoll time.Duration) {
	m := s.r.m
	k, err := s.Greeted(ctx)
	if err != nil {
		s.told(s.recordFailure(ctx, err))
		return
	}
	cmd := m.Links.Request(protocol.ReqNotification, &protocol.NotificationRequest{
		ConsumerGroup: []byte(m.Group), Topic: []byte(s.sub.Topic), QueueId: -1, PollTime: longPoll.Milliseconds(), Order: s.r.o.Ordered,
		ExpType: []byte(s.sub.ExpressionType), Exp: []byte(s.sub.SubString), Bname: []byte(s.Name),
	}, nil)
	k.GoWithin(longPoll+m.Timeout, cmd, func(a *protocol.Command, err error) {
		var h protocol.NotificationResponse
		switch {
		case err != nil:
			err = s.recordFailure(s.r.ctx, fmt.Errorf("wait for messages of %s: %w", k.Addr, cluster.Unanswered(err)))
		case a.Code != protocol.RespSuccess:
			err = m.Links.Refusal(protocol.ReqNotification, k.Addr, a)
		default:
			if err = h.Decode(&a.Ext); err == nil && h.PollingFull {
				err = fmt.Errorf("%s: %w: too many clients wait for messages", k.Addr, s.r.o.ErrBusy)
			}
		}
		s.told(err)
	})
}

// told wakes the waiting calls.
func (s *source) told(err error) {
	s.r.mu.Lock()
	defer s.r.mu.Unlock()
	s.asked, s.problem = false, err
	s.r.wake()
}
