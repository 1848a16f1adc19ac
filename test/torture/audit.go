package torture

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

const (
	auditorName = "auditor"
	auditPause  = 5 * time.Second
)

// drain audits the topic until each promise is kept and the server reports nothing left. It returns false after a violation.
func (a *actor) drain() bool {
	open := []violation{{rule: "liveness", text: "the topic was never audited"}}
	for began := a.now(); period.Sleep(a.ctx, auditPause) && !a.overdue(began); {
		start := a.now()
		idle, err := a.checkIdle(), a.audit()
		if a.outlast(start) {
			continue
		}
		if err != nil {
			if a.ctx.Err() == nil {
				open = []violation{{rule: "liveness", text: fmt.Sprintf("cannot read %s: %v", a.topic, err)}}
			}
			continue
		}
		var c *checker
		a.locked(func() { c = check(a.history, a.topic) })
		open = c.violations
		if final := slices.DeleteFunc(slices.Clone(open), func(v violation) bool { return v.pending }); len(final) > 0 {
			open = final
			break
		}
		if slices.ContainsFunc(open, a.isSpooled) {
			_ = a.resendAll(letters.SpoolGroup) // the next audit repeats it
		}
		if len(open) == 0 && idle == nil {
			a.log("topic %s is drained", a.topic)
			c.count("drain", noExcuse, Cases{All: len(a.topic.groups)})
			if a.topic.server == "" { // an imported topic is checked again in the cluster
				a.locked(func() { a.coverage.add(c.Coverage) })
			}
			return true
		}
		if len(open) == 0 {
			open = []violation{{rule: "drain", text: idle.Error()}}
			if lag, ok := errors.AsType[lagError](idle); ok {
				lag.group.lagging.Add(1)
			}
		}
	}
	if open[0].pending {
		a.locked(func() { open = stillOpen(a.history, a.topic, open) })
	}
	a.abort(open...)
	return false
}

// stillOpen drops the violations of the last audit that later events have ended. If none is left, the run fails because no audit has confirmed that.
func stillOpen(h *history, t *topic, audited []violation) []violation {
	current := map[string]bool{}
	for _, v := range check(h, t).violations {
		current[v.text] = true
	}
	if open := slices.DeleteFunc(audited, func(v violation) bool { return !current[v.text] }); len(open) > 0 {
		return open
	}
	return []violation{{rule: "liveness", text: fmt.Sprintf("the groups of %s have caught up, but no later audit has ended in time: is the machine overloaded?", t)}}
}

// overdue reports whether a topic has had its time to drain without a fault. The end of the run cannot decide that for a topic that an episode waits for.
func (a *actor) overdue(began time.Duration) (overdue bool) {
	since := a.now() - Patience
	a.locked(func() {
		overdue = since > began && !a.disturbed(since, forever, func(e *event) bool { return e.kind == fault || e.kind == disaster })
	})
	return overdue
}

// isSpooled reports whether a missing message was spooled. The leader may have refused it, and then an administrator has to resend it.
func (a *actor) isSpooled(v violation) (is bool) {
	a.locked(func() {
		is = v.rule == "stored" && slices.ContainsFunc(v.messages[0].events, func(e *event) bool { return e.spooled })
	})
	return is
}

type lagError struct {
	error
	group *group
}

// checkIdle fails while the server reports lag or an undecided message for the topic.
func (a *actor) checkIdle() error {
	for _, g := range a.topic.groups {
		var status manage.Group
		if err := a.administer(http.MethodGet, g.path(), nil, &status); err != nil {
			return err
		}
		if status.Lag > 0 || status.Missing != nil {
			return lagError{fmt.Errorf("%s has handled all messages, but its lag is %d: %+v %s", g.name, status.Lag, status.Queues, status.Missing), g}
		}
	}
	for _, list := range []string{"/timers", "/transactions", "/kafka-transactions"} {
		ctx, cancel := a.call()
		items, err := apiclient.All[map[string]any](ctx, a.api(), list, 0)
		cancel()
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(items, a.topic.isNamedIn); i >= 0 {
			return fmt.Errorf("%s still lists %v", list, items[i])
		}
	}
	return a.checkBindingsIdle()
}

func (t *topic) isNamedIn(item map[string]any) bool {
	topics, _ := item["topics"].([]any)
	return item["topic"] == t.name || slices.Contains(topics, any(t.name))
}

// audit reads the dead letters of the groups, and then the whole topic.
func (a *actor) audit() error {
	for _, g := range a.topic.groups {
		if err := a.readDeadLetters(g); err != nil {
			return err
		}
	}
	if err := a.auditDestinations(); err != nil {
		return err
	}
	copies, starts, err := a.readTopic(a.ctx, "")
	if err != nil {
		return err
	}
	liteStarts, err := a.readLiteStarts()
	if err != nil {
		return err
	}
	a.recordReads(copies)
	a.locked(func() {
		a.topic.starts, a.topic.liteStarts = starts, liteStarts
		for _, m := range a.topic.messages {
			m.copies = copies[m.number]
		}
		a.topic.noteSurvivors()
	})
	return nil
}

// recordReads adds the places that the auditor has not seen before to the history.
func (a *actor) recordReads(copies map[int][]place) {
	for _, m := range a.snapshot() {
		var known []*event
		a.locked(func() { known = m.find(read, nil) })
		for _, at := range copies[m.number] {
			if !slices.ContainsFunc(known, func(e *event) bool { return e.place == at }) {
				e := a.event(read, m, "")
				e.place = at
				a.observe(e)
			}
		}
	}
}

func (a *actor) snapshot() (messages []*message) {
	a.locked(func() { messages = a.topic.messages })
	return messages
}

// readTopic returns the places of all messages by number, and the first offsets above 0. It reads one shard, or all for "".
func (a *actor) readTopic(ctx context.Context, shard string) (copies map[int][]place, starts []place, err error) {
	copies = map[int][]place{}
	starts, err = a.readQueues(ctx, a.topic.name, shard, a.mayHide, func(stored *admin.Message, at place) {
		if m := a.identify(stored.Body, stored.Properties[paddingProperty]); m != nil && a.belongs(m) {
			copies[m.number] = append(copies[m.number], at)
		}
	})
	return copies, starts, err
}

var errNoQueue = errors.New("the route has no queue to read")

// readQueues visits the messages of a topic in one shard, or in all for "", and returns the first offsets above 0.
func (a *actor) readQueues(ctx context.Context, name, shard string, mayHide func(gaps int) bool, visit func(*admin.Message, place)) (starts []place, _ error) {
	reader, err := a.connectReader()
	if err != nil {
		return nil, err
	}
	defer func() { _ = reader.Close() }() // it has only read
	route, err := reader.Route(ctx, name)
	if err != nil {
		return nil, err
	}
	queues := slices.DeleteFunc(route.ReadQueues(), func(q admin.Queue) bool { return shard != "" && q.Broker != shard })
	if len(queues) == 0 {
		return nil, errNoQueue
	}
	gaps := 0
	for _, q := range queues {
		start := place{shard: q.Broker, queue: int(q.ID)}
		for page := (admin.Pulled{Max: 1}); page.Next < page.Max; {
			next := page.Next
			if page, err = reader.Pull(ctx, q, next, 1000, "*", 0); err != nil {
				return nil, err
			}
			if page.Next == next && next < page.Max && !period.Sleep(ctx, time.Second) { // an open transaction holds up the queue
				return nil, ctx.Err()
			}
			start.offset = page.Min
			for i := range page.Messages {
				stored := &page.Messages[i]
				at := place{q.Broker, int(q.ID), stored.Offset}
				gaps += int(stored.Offset - next)
				if stored.Offset < next || !mayHide(gaps) {
					a.fail("offsets", nil, "%s has a gap before %s", name, at)
				}
				next = stored.Offset + 1
				visit(stored, at)
			}
		}
		if start.offset > 0 {
			starts = append(starts, start)
		}
	}
	return starts, nil
}

// mayHide reports whether aborted records may have so many offsets of the topic.
func (a *actor) mayHide(offsets int) (may bool) {
	a.locked(func() { may = offsets <= a.topic.hiddenOffsets })
	return may
}

func (a *actor) connectReader() (*admin.Client, error) {
	return admin.Connect(a.ctx, a.anyNode(), admin.Options{Dial: a.dial, AccessKey: a.user, SecretKey: a.secret})
}

func (a *actor) readDeadLetters(g *group) error {
	ctx, cancel := a.call()
	defer cancel()
	began := a.now()
	list, err := apiclient.All[deadletters.DeadLetter](ctx, a.api(), "/dead-letters/"+g.name+"?state=all", 0)
	if err != nil {
		return err
	}
	dead := map[int]bool{}
	for _, letter := range list {
		m := a.identify([]byte(letter.Body), letter.Properties[paddingProperty])
		if m == nil || m.topic != a.topic {
			continue
		}
		dead[m.number] = dead[m.number] || letter.State == "new"
		e := a.event(deadLetter, m, fmt.Sprint(letter.Reason, " ", letter.Ref))
		e.group, e.start, e.end, e.outcome = g, letter.Stored.Sub(a.began), a.now(), succeeded
		var known []*event
		a.locked(func() { known = m.find(deadLetter, g) })
		if !slices.ContainsFunc(known, func(old *event) bool { return old.note == e.note }) {
			a.add(e)
		}
	}
	a.locked(func() { g.dead, g.audited = dead, began })
	return nil
}
