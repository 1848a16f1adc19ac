package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/internal/view/queue"
	"github.com/metaqio/metaq/internal/view/txn"
	"github.com/metaqio/metaq/message"
)

// Producers of a group are asked about so many transactions at a time, with about this many bytes of messages, and ten
// times a second at the most: they answer one after the other, and there is a limit to what waits to be sent to one.
const (
	checkBatch = 256
	checkBytes = 1 << 20
	checkPause = 100 * time.Millisecond
	checkFew   = 16 // are looked at under one lock when the oldest are given up
)

// unreadIntervals is after how many check intervals a half message that cannot be read is tried again.
const unreadIntervals = 16

// TransactionCheck asks a producer what became of its transaction.
type TransactionCheck struct {
	Broker string
	Half   message.Position
	Offset message.QueueOffset // in the queue of half messages
	Key    string              // unique key of the message
	ID     string              // offset id of the half message
	Record []byte              // the half message, with the topic and the queue that it is for
}

// runTransactions asks producers about transactions that they have not decided, and gives up those that nobody decides,
// until ctx ends.
func (b *Broker) runTransactions(ctx context.Context) error {
	wait := time.NewTimer(0)
	defer wait.Stop()
	clock := clockWatch{clock: b.steady}
	for {
		var done chan struct{}
		select {
		case <-ctx.Done():
			return nil
		case done = <-b.transactionsDue:
		case <-wait.C:
		}
		pause := time.Second
		if b.shard.Leads() {
			err := b.hastenTransactions(ctx, &clock)
			if err == nil {
				err = b.tendTransactions(ctx)
			}
			switch {
			case err == nil:
				pause = b.untilCheck()
			case ctx.Err() != nil || b.shard.Failure() != nil:
				return nil
			default:
				b.log.Warn("transactions wait", "error", err)
			}
		}
		tell(done)
		wait.Reset(pause)
	}
}

// untilCheck is how long nobody is to be asked, a second at the most: producers may come, and the clock may be set.
func (b *Broker) untilCheck() time.Duration {
	next, now := int64(1<<62), b.now()
	for _, g := range b.groupsToAsk(now + time.Second.Milliseconds()) {
		if b.clients.produces(g.name) {
			next = min(next, g.next)
		}
	}
	return min(max(time.Duration(next-now)*time.Millisecond, checkPause), time.Second)
}

// groupToAsk is a group of producers with transactions to be asked about from a time on.
type groupToAsk struct {
	name string
	next int64 // ms
}

// groupsToAsk lists the groups with transactions that are to be asked about at a time (ms).
func (b *Broker) groupsToAsk(at int64) (list []groupToAsk) {
	immunity := b.conf.Load().TransactionTimeout.Milliseconds()
	b.shard.RLock()
	defer b.shard.RUnlock()
	b.txns.Groups(immunity, func(name string, next int64) {
		if next <= at {
			list = append(list, groupToAsk{name, next})
		}
	})
	return list
}

// tendTransactions looks after all transactions once. What goes wrong with one of them is no reason to leave the others.
func (b *Broker) tendTransactions(ctx context.Context) error {
	problems := errors.Join(b.nameSenders(ctx), b.giveUpOld(ctx))
	for _, g := range b.groupsToAsk(b.now()) {
		clients := b.Producers(g.name)
		if len(clients) == 0 {
			continue // it is not their fault: nothing is counted
		}
		problems = errors.Join(problems, b.askGroup(ctx, g.name, newAskable(clients)))
	}
	return problems
}

// whyOld is why a transaction is given up that nobody has decided for longer than messages are kept.
const whyOld = "older than retention-time"

// giveUpOld gives up what has been open for longer than messages are kept. What cannot be read now stays open, and is tried again.
func (b *Broker) giveUpOld(ctx context.Context) error {
	keep := b.conf.Load().RetentionTime
	if keep <= 0 {
		return nil
	}
	ages := b.ages.look()
	var problems error
	for behind, given := message.Position(-1), 0; given < checkBatch; {
		b.shard.RLock()
		list := b.txns.After(nil, behind, "", checkFew)
		b.shard.RUnlock()
		for i := range list {
			o := &list[i]
			behind = o.Position
			if ages.of(o.Position, o.Stored) <= keep.Milliseconds() {
				return problems
			}
			if b.halves.waits(o.Position, b.now()) {
				continue
			}
			given++
			if err := b.giveUpOne(ctx, o); err != nil {
				if problems = errors.Join(problems, err); ctx.Err() != nil || concernsAll(err) {
					return problems
				}
			}
		}
		if len(list) < checkFew {
			break
		}
	}
	b.halves.tidy()
	return problems
}

// giveUpOne gives up one transaction, unless its half message may be read later.
func (b *Broker) giveUpOne(ctx context.Context, o *txn.Open) error {
	rec, err := b.whole(queue.Entry{Position: o.Position, Size: o.Size})
	switch {
	case err == nil:
		err = b.giveUp(ctx, o, &rec, whyOld)
	case isGone(err):
		b.log.Error("a half message that nobody has decided is damaged, and ends without a copy", "topic", message.TopicHalf, "queue", 0, "offset", int64(o.Offset),
			"position", int64(o.Position), "group", o.Group, "error", err, "see", whereToLook)
		err = b.giveUp(ctx, o, nil, whyOld)
	}
	if err != nil && !concernsAll(err) {
		pause := b.halves.failed(o.Position, b.now())
		return fmt.Errorf("the half message at %d cannot be given up; it stays open, and is tried again in %v: %w", o.Position, pause, err)
	}
	return err
}

// giveUp ends a transaction that nobody decides. Its message goes to the topic of stale transactions.
func (b *Broker) giveUp(ctx context.Context, o *txn.Open, rec *message.Record, why string) error {
	open := false
	err := b.decide(ctx, o.Position, func() (e ending, do bool, err error) {
		open = b.isOpen(o.Position)
		e.command = entry.EndTransaction{Half: o.Position, Decision: entry.GiveUp, Actor: why}
		if rec != nil {
			e.message = likeRecord(rec, []byte(message.TopicTransactionStale), 0)
			e.message.Properties, e.message.arrived = withChecks(rec.Properties, o.Checks), true
		}
		return e, open, nil
	})
	if err != nil {
		return fmt.Errorf("give up the transaction at %d: %w", o.Position, err)
	}
	if open { // else it was decided just now
		b.log.Info("a transaction is given up", "position", int64(o.Position), "group", o.Group, "checks", o.Checks, "why", why)
	}
	return nil
}

// askGroup asks the producers of a group about transactions that are due, and gives up those whose senders were asked
// often enough. That others do not know is no reason to.
func (b *Broker) askGroup(ctx context.Context, group string, producers askable) error {
	conf, now := b.conf.Load(), b.now()
	immunity, interval := conf.TransactionTimeout.Milliseconds(), conf.TransactionInterval.Milliseconds()
	b.shard.RLock()
	due := b.txns.Due(nil, group, now, immunity, checkBatch)
	b.shard.RUnlock()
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
		rec, err := b.whole(queue.Entry{Position: o.Position, Size: o.Size})
		switch {
		case err != nil: // later again; the others are not to wait for it
			b.log.Error("a half message cannot be read; it stays open, and its producer is asked later", "topic", message.TopicHalf, "offset", int64(o.Offset),
				"position", int64(o.Position), "group", group, "error", err)
			batch.Command(o.Check(now + unreadIntervals*interval))
		case int(o.Checks-o.Others) >= conf.TransactionChecks:
			problems = errors.Join(problems, b.giveUp(ctx, o, &rec, fmt.Sprintf("asked %d times (transaction-check-max)", o.Checks-o.Others)))
		default:
			next := now + min(interval, time.Second.Milliseconds()) // to see whether its sender is back
			if peer := b.whom(o, rec.BornHost, producers, now); peer != nil {
				next, asks = now+interval, append(asks, ask{*o, rec, peer})
			}
			batch.Command(o.Check(next))
		}
	}
	if batch.Empty() {
		return problems
	}
	batch.Lazy = true // a check that is not counted after a power cut is made once more
	if err := b.shard.Do(ctx, &batch); err != nil {
		return errors.Join(problems, err)
	}
	for _, a := range asks {
		b.ask(a)
	}
	return problems
}

// ask is a transaction to be asked about, its half message, and who is asked.
type ask struct {
	txn.Open
	rec  message.Record
	peer Peer
}

// ask sends a check, unless the transaction was decided meanwhile.
func (b *Broker) ask(a ask) {
	if !b.isOpen(a.Position) {
		return
	}
	key, _ := message.Property(a.rec.Properties, message.PropertyUniqueKey)
	id := message.AppendOffsetID(nil, a.rec.StoreHost, a.Position)
	topic, _ := message.Property(a.rec.Properties, message.PropertyRealTopic)
	queueID, _ := message.Property(a.rec.Properties, message.PropertyRealQueueID)
	number, _ := strconv.ParseInt(string(queueID), 10, 32)
	rec := a.rec
	rec.Topic, rec.QueueID, rec.Properties = topic, int32(number), withChecks(message.AppendWithout(nil, a.rec.Properties, txn.PropertySender), a.Checks)
	if len(rec.Properties) > message.MaxProperties {
		rec.Properties = a.rec.Properties
	}
	a.peer.CheckTransaction(&TransactionCheck{
		Broker: b.conf.Load().Name, Half: a.Position, Offset: a.Offset, Key: string(key), ID: string(id), Record: message.AppendRecord(nil, &rec),
	})
	b.Stats.Checks.Add(1)
}
