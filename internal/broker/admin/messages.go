package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/lifecycle/archiving"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Query finds the messages with a key or tag that the caller may read. An empty result is not an error.
func (a *Admin) Query(ctx context.Context, q *search.Query) (search.Result, error) {
	found, err := a.f.Search.Query(ctx, q)
	if err != nil || a.mayRead([]byte(q.Topic)) {
		return found, err
	}
	all := found.Records
	found.Records, found.Count = nil, 0
	err = eachRecord(all, func(raw []byte, rec *message.Record) error {
		if a.mayReadRecord(rec) {
			found.Records, found.Count = append(found.Records, raw...), found.Count+1
		}
		return nil
	})
	return found, err
}

// Locate returns the position of a message by its offset id, or by its unique key in a topic.
func (a *Admin) Locate(ctx context.Context, topic, id string) (message.Position, error) {
	return a.f.Search.Locate(ctx, topic, id)
}

// Record reads the stored bytes of the message at a position; the reason is NoMessage when none begins there.
func (a *Admin) Record(pos message.Position) ([]byte, error) {
	raw, _, err := a.readableRecord(pos)
	return raw, err
}

// readableRecord returns the record at a position if the caller may read it. A role covers all topics; a key does not.
func (a *Admin) readableRecord(pos message.Position) ([]byte, message.Record, error) {
	raw, rec, err := a.f.Search.RecordAt(pos)
	if err == nil && a.caller.Key != "" {
		a.f.Store.WithAdmission(func(s *admission.State) { err = admission.CheckMessage(s, &a.caller.Identity, &rec) })
	}
	if err != nil {
		return nil, message.Record{}, err
	}
	return raw, rec, nil
}

// SearchOffset finds the offset of a queue for a store time; see [store.Store.SearchOffset]. The caller may continue reading from that
// offset.
func (a *Admin) SearchOffset(ctx context.Context, topic string, queue int32, ms int64, upper bool) (message.QueueOffset, error) {
	at, err := a.f.Store.SearchOffset(ctx, topic, queue, ms, upper)
	if err == nil {
		a.f.Pulling.Answered([]byte(topic), queue, at, a.caller.Client())
	}
	return at, err
}

// Timers lists the delayed messages that are not yet due.
func (a *Admin) Timers(q timers.Query) (timers.List, error) { return a.f.Timers.List(q) }

// Timer returns the delayed message at a log position, if the message is still pending.
func (a *Admin) Timer(at message.Position) (timers.List, error) { return a.f.Timers.Timer(at) }

// Transactions lists up to limit open transactions after a log position, of one producer group, or of all if group is empty.
func (a *Admin) Transactions(behind message.Position, group string, limit int) transactions.List {
	return a.f.Transactions.List(behind, group, limit)
}

// TrimQueues immediately removes from the queue indexes the messages that retention has deleted.
func (a *Admin) TrimQueues() { a.f.Retention.TrimQueues() }

// DropExpired runs retention immediately, and reports whether anything was deleted.
func (a *Admin) DropExpired(ctx context.Context) (bool, error) {
	dropped, err := a.f.Retention.DropExpired(ctx, a.caller.Actor())
	if dropped {
		a.f.Audit.RecordCompleted(ctx, a.caller, audit.Change{Action: "drop expired messages", Kind: "shard", Name: a.f.Store.Config().Name})
	}
	return dropped, err
}

// GiveUpUnarchived deletes the expired segments that are kept only because they are not yet archived. It returns the number of lost
// messages by topic. A dry run only counts.
func (a *Admin) GiveUpUnarchived(ctx context.Context, dryRun bool) (map[string]int64, error) {
	before, err := a.f.Retention.Due()
	if err != nil {
		return nil, err
	}
	lost, err := a.f.Archive.Unarchived(before)
	if err != nil || dryRun || len(lost) == 0 {
		return lost, err
	}
	change := audit.Change{Action: "give up unarchived messages", Kind: "shard", Name: a.f.Store.Config().Name, After: map[string]any{"messages": lost}}
	return lost, a.f.Audit.Do(ctx, a.caller, &change, func(ctx context.Context) error {
		_, err := a.f.Retention.DropUnarchived(ctx, before, a.caller.Actor())
		return err
	})
}

// SettleArchive makes the shard the owner of its archived objects or, with disown, leaves the objects to another copy of the shard. It
// reports whether the ownership was in doubt.
func (a *Admin) SettleArchive(ctx context.Context, disown bool) (bool, error) {
	settled, err := a.f.Archive.Settle(ctx, disown)
	if errors.Is(err, archiving.ErrElsewhere) {
		return false, refusal.New(refusal.Conflict, "%v", err)
	}
	if settled && err == nil {
		change := audit.Change{Action: "claim archive", Kind: "shard", Name: a.f.Store.Config().Name}
		if disown {
			change.Action = "disown archive"
		}
		a.f.Audit.RecordCompleted(ctx, a.caller, change)
	}
	return settled, err
}

// Resend redelivers the dead letter at a log position to a group, and returns the retry topic that received the copy.
func (a *Admin) Resend(ctx context.Context, group string, pos message.Position) (topic string, err error) {
	if err := a.AdmitResend(group); err != nil {
		return "", err
	}
	change := audit.Change{Action: "resend dead letter", Kind: "group", Name: group, After: map[string]any{"position": pos}}
	err = a.f.Audit.Do(ctx, a.caller, &change, func(ctx context.Context) (err error) {
		topic, err = a.f.Retries.Resend(ctx, group, pos)
		return err
	})
	if err != nil {
		return "", err
	}
	if err := a.AuditExternalChange(ctx, "resend dead letter", fmt.Sprintf("group %s, position %d", group, pos)); err != nil {
		a.f.Store.Log.Warn("a dead letter was sent again, and that is not in the audit log", "group", group, "error", err)
	}
	return topic, nil
}

// DeleteMessages is [retention.Service.DeleteBefore].
func (a *Admin) DeleteMessages(ctx context.Context, topic string, queue int32, before message.QueueOffset) (message.QueueOffset, error) {
	if err := a.checkDeletable(topic); err != nil {
		return 0, err
	}
	if err := a.f.Branches.CheckUnused(topic); err != nil {
		return 0, err
	}
	return a.f.Retention.DeleteBefore(ctx, topic, queue, before, a.caller.Actor())
}

// PurgeTopic deletes this shard's messages of a topic, its lite topics, and the messages in the pop retry topics of its groups. It counts the messages.
func (a *Admin) PurgeTopic(ctx context.Context, topic string) (messages int64, _ error) {
	if _, ok := a.f.Store.Topic(topic); !ok {
		return 0, refusal.Missing(refusal.TopicNotFound, "topic[%s] not exist", topic)
	}
	if err := a.CheckPurge(topic); err != nil {
		return 0, err
	}
	var topics []string
	for _, c := range a.deletions(topic) {
		if d, ok := c.(*entry.DeleteTopic); ok {
			topics = append(topics, d.Name)
		}
	}
	change := audit.Change{Action: "purge", Kind: "topic", Name: topic}
	err := a.f.Audit.Do(ctx, a.caller, &change, func(ctx context.Context) (err error) {
		if err = a.f.Lite.DeleteAll(ctx, topic, a.caller.Actor()); err == nil {
			messages, err = a.f.Retention.Purge(ctx, topics, a.caller.Actor())
		}
		return err
	})
	return messages, err
}

// CheckPurge returns why this shard would refuse to purge a topic, or nil.
func (a *Admin) CheckPurge(topic string) error {
	if topic == message.TopicTransactionStale { // a purge dismisses the abandoned transactions
		return nil
	}
	return cmp.Or(a.checkDeletable(topic), a.f.Branches.CheckUnused(topic), a.f.Retention.CheckPurge(topic))
}

// RecoverArchive takes a step of [archiving.Service.Recover].
func (a *Admin) RecoverArchive(ctx context.Context, topic string) (archiving.Recovered, error) {
	state, err := a.f.Archive.Recover(ctx, topic)
	if state.Objects > 0 {
		a.f.Audit.RecordCompleted(ctx, a.caller, audit.Change{Action: "recover archive", Kind: "topic", Name: topic})
	}
	return state, err
}

// RetainedUntil is the offset before which the log no longer has a retained queue's messages; 0 for any other queue.
func (a *Admin) RetainedUntil(topic string, queueID int32) message.QueueOffset {
	w, exists := a.f.Store.Window(topic, queueID)
	if !exists || !w.Queue.Topic().Retained() {
		return 0
	}
	return w.EndAt(a.f.Store.Shard.Log().Start())
}

// QueueBytes estimates the size of the messages of a queue.
func (a *Admin) QueueBytes(topic string, queueID int32) int64 {
	w, exists := a.f.Store.Window(topic, queueID)
	if !exists {
		return 0
	}
	return a.f.Retention.Bytes(&w)
}

// FirstUnfinished is the offset of a queue before which nobody awaits a message.
func (a *Admin) FirstUnfinished(topic string, queueID int32) message.QueueOffset {
	w, exists := a.f.Store.Window(topic, queueID)
	if !exists {
		return 0
	}
	return a.f.Retention.FirstUnfinished(&w)
}
