package torture

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

const (
	maxRetries = 4
	leaseTime  = 10 * time.Second
	maxSession = 90 * time.Second // after which a member leaves or crashes
)

// group is the members that share the messages of a topic. Each member of a broadcast group is a group of its own here.
type group struct {
	groupKind
	name    string // on the server
	topic   *topic
	feature *feature
	members []int
	dead    map[int]bool  // the numbers of the messages with a new dead letter, by the latest audit; guarded by the history's lock
	audited time.Duration // when that audit asked for the dead letters; guarded likewise
	lagging atomic.Int32  // the audits at which it had lag although it had handled all messages
}

func newGroups(t *topic, f *feature) (groups []*group) {
	name := t.name
	if !f.group.queue {
		name += "-" + strings.ReplaceAll(f.name, " ", "-")
	}
	for member := range membersOfGroup {
		if member == 0 || f.group.broadcast {
			groups = append(groups, &group{groupKind: f.group, name: name, topic: t, feature: f})
		}
		last := groups[len(groups)-1]
		last.members = append(last.members, member)
	}
	return groups
}

func (g *group) String() string { return fmt.Sprint(g.name, g.members) }

func (g *group) path() string { return "/groups/" + g.name }

func (g *group) subscribes(m *message) bool { return g.wants == nil || g.wants(m) }

func (g *group) definition() manage.NewGroup {
	change := manage.GroupChange{RetryMax: new(int32(maxRetries)), Orderly: &g.fifo}
	if g.broadcast {
		change.Attributes = map[string]string{"broadcast.progress": "server", "broadcast.retry": "member"}
	}
	if g.feature.name == liteName {
		change.Attributes = map[string]string{"lite.bind.topic": g.topic.name}
	}
	return manage.NewGroup{Name: g.name, GroupChange: change}
}

// joins is the note of a member's first event.
const joins = "joins"

// playMember has a member come and go under one name until life ends. Members stay once the load is over.
func (g *group) playMember(life context.Context, member int) {
	r := g.topic.run
	for period.Sleep(life, r.upTo(3*time.Second)) {
		a := r.newActor(fmt.Sprint(g.name, "-", member), g.feature, g.topic)
		a.group, a.member = g, member
		session, leave := context.WithCancel(life)
		leaving := time.AfterFunc(r.upTo(maxSession), func() {
			if !r.outlastCalm(session) || g.topic.load.Err() != nil {
				return
			}
			if a.oneIn(2) {
				a.observe(a.event(membership, nil, "crashes"))
				a.connections.crash()
			}
			leave()
		})
		a.observe(a.event(membership, nil, joins))
		err := g.feature.consume(session, a)
		leaving.Stop()
		leave()
		e := a.begin(a.event(membership, nil, "leaves"))
		a.close()
		a.finish(e, result{outcome: succeeded, err: err})
	}
}

// arrival is a message as a client library hands it over.
type arrival struct {
	body      []byte
	padding   string        // the large property
	place     place         // unless the message may come from a retry topic, which a pop does not show
	attempt   int           // from 1
	requested time.Duration // the server has handed the message out after this time
	lease     time.Duration
}

// receive records a delivery. It returns nil for a message that the actor should pass over.
func (a *actor) receive(got arrival) *message {
	if e := a.delivery(got); e != nil {
		return e.message
	}
	return nil
}

// delivery is receive for a caller that needs the event.
func (a *actor) delivery(got arrival) *event {
	m := a.identify(got.body, got.padding)
	if m == nil || !a.belongs(m) {
		return nil
	}
	e := a.event(delivered, m, fmt.Sprint("attempt ", got.attempt))
	e.start, e.end, e.outcome, e.place, e.lease, e.attempt = got.requested, a.now(), succeeded, got.place, got.lease, got.attempt
	return a.add(e)
}

// belongs reports whether a message was sent to this incarnation of the topic.
func (a *actor) belongs(m *message) bool {
	if m.topic != a.topic {
		a.inspect(func(c *checker) { c.checkStranger(m) })
	}
	return m.topic == a.topic
}

// commit records the acknowledged commit of the handlings since the last call. It is for members whose handlers do not fail.
func (a *actor) commit(request func(context.Context) error) error {
	ctx, cancel := a.call()
	defer cancel()
	handlings, start := a.uncommitted, a.now()
	a.uncommitted = nil
	if err := request(ctx); err != nil {
		return err
	}
	for _, h := range handlings {
		e := a.event(committed, h.message, "")
		e.start, e.end, e.outcome = start, a.now(), succeeded
		a.add(e)
		a.locked(func() { h.commit = e })
	}
	return nil
}

var errHandler = errors.New("the handler fails")

// handle plays the application. While the load lasts it sometimes hangs or fails, and it always fails for a few messages.
func (a *actor) handle(ctx context.Context, m *message, mayFail bool) error {
	const poisoned, failing, hanging = 60, 25, 80 // one in so many
	e := a.begin(a.event(handled, m, a.filter))
	if !mayFail {
		a.uncommitted = append(a.uncommitted, e)
	}
	troubled := a.topic.load.Err() == nil
	if troubled && a.oneIn(hanging) {
		period.Sleep(ctx, a.upTo(leaseTime*3/2))
	}
	if troubled && mayFail && (m.number%poisoned == 0 && !a.group.broadcast && !a.group.endless || a.oneIn(failing)) {
		a.finish(e, result{outcome: refused})
		if m.number%3 == 0 { // clients that cannot name a time see an ordinary error
			return client.RetryAfter(releaseTime, errHandler)
		}
		return errHandler
	}
	a.finish(e, result{outcome: succeeded})
	return nil
}
