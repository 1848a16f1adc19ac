package transactions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/clock"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/storage/view/txn"
	"github.com/metaqio/metaq/message"
)

// The producers of a group get at most checkBatch checks at a time, with about checkBytes of messages, and at most ten times a second. They
// answer one check after the other, and the send buffer of a connection is limited.
const (
	checkBatch = 256
	checkBytes = 1 << 20
	checkPause = 100 * time.Millisecond
	checkFew   = 16 // are looked at under one lock when the oldest are given up
)

// unreadIntervals is the number of check intervals after which an unreadable half message is tried again.
const unreadIntervals = 16

// Run asks producers about transactions that they have not decided, and gives up those that nobody decides,
// until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	wait := time.NewTimer(0)
	defer wait.Stop()
	watch := s.store.Clock.Watch()
	for following := (<-chan struct{})(nil); ; {
		var done clock.Round
		select {
		case <-ctx.Done():
			return nil
		case done = <-s.Due:
		case <-wait.C:
		case <-following:
		}
		if following = s.store.Following(); following != nil {
			done.Done()
			continue
		}
		pause := time.Second
		if s.store.Term() != 0 {
			err := s.hastenTransactions(ctx, watch)
			if err == nil {
				err = s.Tend(ctx)
			}
			switch {
			case err == nil:
				pause = s.untilCheck()
			case ctx.Err() != nil || s.store.Shard.Failure() != nil:
				return nil
			default:
				s.store.Log.Warn("transactions wait", "error", err)
			}
		}
		done.Done()
		wait.Reset(period.Align(pause, time.Second))
	}
}

// untilCheck returns the time until the next check is due, but at most a second, because producers may connect and the clock may be set.
func (s *Service) untilCheck() time.Duration {
	now := s.store.Now()
	next := now + time.Second.Milliseconds()
	for _, g := range s.groupsToAsk(next) {
		if s.clients.Produces(g.name) {
			next = min(next, g.next)
		}
	}
	return max(time.Duration(next-now)*time.Millisecond, checkPause)
}

// groupToAsk is a group of producers with transactions to be asked about from a time on.
type groupToAsk struct {
	name string
	next int64 // ms
}

// groupsToAsk lists the groups with transactions that are to be asked about at a time (ms).
func (s *Service) groupsToAsk(at int64) (list []groupToAsk) {
	immunity := s.store.Config().TransactionTimeout.Milliseconds()
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	s.txns.Groups(immunity, func(name string, next int64) {
		if next <= at {
			list = append(list, groupToAsk{name, next})
		}
	})
	return list
}

// Tend checks or gives up all transactions that are due. An error with one transaction does not stop the others.
func (s *Service) Tend(ctx context.Context) error {
	problems := errors.Join(s.nameSenders(ctx), s.giveUpOld(ctx))
	for _, g := range s.groupsToAsk(s.store.Now()) {
		producers := s.clients.Producers(g.name)
		if len(producers) == 0 {
			continue // it is not their fault: nothing is counted
		}
		problems = errors.Join(problems, s.askGroup(ctx, g.name, s.askable(producers)))
	}
	return problems
}

// whyOld is the reason for giving up a transaction that has been open for longer than the retention time.
const whyOld = "older than retention-time"

// giveUpOld gives up what has been open for longer than messages are kept. What cannot be read now stays open, and is tried again.
func (s *Service) giveUpOld(ctx context.Context) error {
	keep := s.store.Config().RetentionTime
	if keep <= 0 {
		return nil
	}
	ages := s.store.Ages.Look()
	var problems error
	for behind, given := message.Position(-1), 0; given < checkBatch; {
		s.store.Shard.RLock()
		list := s.txns.After(nil, behind, "", checkFew)
		s.store.Shard.RUnlock()
		for i := range list {
			o := &list[i]
			behind = o.Position
			if ages.Of(o.Position, o.Stored) <= keep.Milliseconds() {
				return problems
			}
			if s.halves.Waits(o.Position, s.store.Now()) {
				continue
			}
			given++
			if err := s.giveUpOne(ctx, o); err != nil {
				problems = errors.Join(problems, err)
				if ctx.Err() != nil || store.AffectsShard(err) {
					return problems
				}
			}
		}
		if len(list) < checkFew {
			break
		}
	}
	s.halves.Tidy()
	return problems
}

// giveUpOne gives up one transaction, unless its half message may be read later.
func (s *Service) giveUpOne(ctx context.Context, o *txn.Open) error {
	rec, err := s.store.VerifiedRecord(queue.Entry{Position: o.Position, Size: o.Size})
	switch {
	case err == nil:
		err = s.GiveUp(ctx, o, &rec, whyOld)
	case store.IsGone(err):
		s.store.Log.Error("a half message that nobody has decided is damaged, and ends without a copy", "topic", message.TopicHalf, "queue", 0, "offset", int64(o.Offset),
			"position", int64(o.Position), "group", o.Group, "error", err, "see", store.DoctorCommand)
		err = s.GiveUp(ctx, o, nil, whyOld)
	}
	if err != nil && !store.AffectsShard(err) {
		pause := s.halves.Failed(o.Position, s.store.Now())
		return fmt.Errorf("the half message at %d cannot be given up; it stays open, and is tried again in %v: %w", o.Position, pause, err)
	}
	return err
}

// GiveUp ends a transaction that nobody decides. Its message goes to the topic of stale transactions.
func (s *Service) GiveUp(ctx context.Context, o *txn.Open, rec *message.Record, why string) error {
	open := false
	err := s.decide(ctx, o.Position, func() (e ending, do bool, err error) {
		open = s.isOpen(o.Position)
		e.command = entry.EndTransaction{Half: o.Position, Decision: entry.GiveUp, Actor: why}
		if rec != nil {
			e.message = sending.Copy(rec, []byte(message.TopicTransactionStale), 0)
			e.message.Properties, e.message.Arrived = withChecks(rec.Properties, o.Checks), true
		}
		return e, open, nil
	})
	if err != nil {
		return fmt.Errorf("give up the transaction at %d: %w", o.Position, err)
	}
	if open { // else it was decided just now
		s.store.Log.Info("a transaction is given up", "position", int64(o.Position), "group", o.Group, "checks", o.Checks, "why", why)
	}
	return nil
}

// askable returns a function that selects the producers who may be asked about a topic. A check has the message, and anybody can name a producer group.
func (s *Service) askable(producers []*clients.Client) func(topic []byte) clients.Askable {
	byTopic := map[string]clients.Askable{}
	return func(topic []byte) clients.Askable {
		allowed, ok := byTopic[string(topic)]
		if !ok {
			s.store.WithAdmission(func(state *admission.State) {
				allowed = clients.NewAskable(slices.DeleteFunc(slices.Clone(producers), func(c *clients.Client) bool {
					return state.Authenticates() && !admission.Permits(state, c.Identity(), admission.Send, admission.Resource{Kind: admission.Topic, Name: topic})
				}))
			})
			byTopic[string(topic)] = allowed
		}
		return allowed
	}
}

// askGroup checks a group's due transactions with its producers, and gives up those whose senders were asked often enough. Checks that
// other producers cannot answer do not count towards that.
func (s *Service) askGroup(ctx context.Context, group string, producers func(topic []byte) clients.Askable) error {
	conf, now := s.store.Config(), s.store.Now()
	immunity, interval := conf.TransactionTimeout.Milliseconds(), conf.TransactionInterval.Milliseconds()
	s.store.Shard.RLock()
	due := s.txns.Due(nil, group, now, immunity, checkBatch)
	s.store.Shard.RUnlock()
	slices.SortStableFunc(due, func(x, y txn.Open) int { return cmp.Compare(x.Due(immunity), y.Due(immunity)) })
	var problems error
	var batch shard.Batch
	var asks []ask
	bytes := 0
	for i := range due {
		o := &due[i]
		if bytes += int(o.Size); bytes > checkBytes && i > 0 {
			break
		}
		rec, err := s.store.VerifiedRecord(queue.Entry{Position: o.Position, Size: o.Size})
		switch {
		case err != nil: // later again; the others are not to wait for it
			s.store.Log.Error("a half message cannot be read; it stays open, and its producer is asked later", "topic", message.TopicHalf, "offset", int64(o.Offset),
				"position", int64(o.Position), "group", group, "error", err)
			batch.Command(o.Check(now + unreadIntervals*interval))
		case int(o.Checks-o.Others) >= conf.TransactionChecks:
			problems = errors.Join(problems, s.GiveUp(ctx, o, &rec, fmt.Sprintf("asked %d times (transaction-check-max)", o.Checks-o.Others)))
		default:
			next := now + min(interval, time.Second.Milliseconds()) // to see whether its sender is back
			if peer := s.senders.ProducerToCheck(o, rec.BornHost, producers(realTopic(&rec)), now); peer != nil {
				next, asks = now+interval, append(asks, ask{*o, rec, peer})
			}
			batch.Command(o.Check(next))
		}
	}
	batch.Lazy = true // a check that is not counted after a power cut is made once more
	if err := s.store.Submit(ctx, &batch); err != nil {
		return errors.Join(problems, err)
	}
	for _, a := range asks {
		s.ask(a)
	}
	return problems
}

// ask is one check of a transaction: the transaction, its half message, and the producer to ask.
type ask struct {
	txn.Open
	rec  message.Record
	peer clients.Peer
}

// ask sends a check, unless the transaction was decided meanwhile.
func (s *Service) ask(a ask) {
	if !s.isOpen(a.Position) {
		return
	}
	key, _ := message.Property(a.rec.Properties, message.PropertyUniqueKey)
	id := message.AppendOffsetID(nil, a.rec.StoreHost, a.Position)
	queueID, _ := message.Property(a.rec.Properties, message.PropertyRealQueueID)
	number, _ := strconv.ParseInt(string(queueID), 10, 32)
	rec := a.rec
	rec.Topic, rec.QueueID, rec.Properties = realTopic(&rec), int32(number), withChecks(message.AppendWithout(nil, a.rec.Properties, txn.PropertySender), a.Checks)
	if len(rec.Properties) > message.MaxProperties {
		rec.Properties = a.rec.Properties
	}
	a.peer.CheckTransaction(&clients.TransactionCheck{
		Broker: s.store.Config().Name, Half: a.Position, Offset: a.Offset, Key: string(key), ID: string(id), Record: message.AppendRecord(nil, &rec),
	})
	s.meters.Stats.Checks.Add(1)
}

// hastenTransactions makes the checks of transactions due earlier after the clock was set back. It leaves transactions alone that began
// since then.
func (s *Service) hastenTransactions(ctx context.Context, w *clock.Watch) error {
	now := s.store.Now()
	by := w.Back(now)
	if by == 0 {
		return nil
	}
	immunity := s.store.Config().TransactionTimeout.Milliseconds()
	for behind := message.Position(-1); ; {
		s.store.Shard.RLock()
		list := s.txns.After(nil, behind, "", checkBatch)
		s.store.Shard.RUnlock()
		if len(list) == 0 {
			break
		}
		batch := shard.Batch{Lazy: true}
		now := s.store.Now() // again: what began meanwhile is not from the future
		for i := range list {
			o := &list[i]
			behind = o.Position
			if due := o.Due(immunity); due > now && (o.Next != 0 || o.Stored > now+clock.SetBack) {
				batch.Command(o.Check(max(due-by, now)))
			}
		}
		if err := s.store.Submit(ctx, &batch); err != nil {
			return err
		}
	}
	w.Taken(now)
	return nil
}

// nameSenders writes into the log who sent the open half messages that came before the first heartbeats of their connections.
func (s *Service) nameSenders(ctx context.Context) error {
	named, end := s.senders.Tidy(s.store.Now()), s.store.Shard.Applied()
	behind := end
	for _, c := range named {
		behind = min(behind, c.From-1)
	}
	for behind < end {
		s.store.Shard.RLock()
		list := s.txns.After(nil, behind, "", checkBatch)
		s.store.Shard.RUnlock()
		if len(list) == 0 {
			break
		}
		batch := shard.Batch{Lazy: true}
		for _, o := range list {
			behind = o.Position
			if o.Sender != 0 {
				continue
			}
			rec, err := s.store.Record(queue.Entry{Position: o.Position, Size: o.Size}) // its check tells of an error
			if c, ok := named[rec.BornHost]; err == nil && ok && c.From <= o.Position {
				o.Sender = c.Sender
				batch.Command(o.Check(o.Next))
			}
		}
		if err := s.store.Submit(ctx, &batch); err != nil {
			return err
		}
	}
	return nil
}
