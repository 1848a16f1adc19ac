package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
)

const (
	queues = 8
	keys   = 24
	least  = 2 // members
	most   = 6

	// lookAgain is how long a member may not know that others have come or gone: it looks again after this time if it was not told.
	lookAgain = 20 * time.Second
	// patience is how long it may take until all members have come to an end with something.
	patience = lookAgain + time.Minute
	// lease is how long a queue of an ordered group stays locked for who does not give it back. An official Go client that leaves now and then takes a lock
	// again at the last moment: it does not look whether it has left already.
	lease = time.Minute
)

// group is one group and its topic, which have the same name.
type group struct {
	mix     *mix
	name    string
	ordered bool
	rand    *rand.Rand
	ledger  *ledger
	members []*member

	joined, left map[kind]int
	account      *account
	owners       *owners
	settled      time.Duration
}

// play has members come and go under load, and checks what they did.
func (g *group) play(ctx context.Context) (err error) {
	g.ledger, g.joined, g.left = newLedger(), map[kind]int{}, map[kind]int{}
	c, err := client.New(g.mix.nameServer)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	a, err := c.Admin(ctx)
	if err != nil {
		return err
	}
	if err := a.PutTopic(ctx, g.name, admin.TopicConfig{ReadQueues: queues, WriteQueues: queues, Perm: admin.PermRead | admin.PermWrite}); err != nil {
		return err
	}
	g.owners = &owners{admin: a, group: g.name}
	watching, stop := context.WithCancel(ctx)
	var watch sync.WaitGroup
	watch.Go(func() { g.owners.watch(watching) })
	defer watch.Wait()
	defer stop()
	defer func() { err = errors.Join(err, g.leaveAll()) }()
	for _, k := range kinds {
		if err := g.add(k); err != nil {
			return err
		}
	}
	p, err := c.Producer()
	if err != nil {
		return err
	}
	defer p.Close()
	sending, enough := context.WithCancel(ctx)
	var senders sync.WaitGroup
	failed := make(chan error, keys)
	for key := range keys {
		senders.Go(func() { failed <- g.send(sending, p, fmt.Sprint("k", key)) })
	}
	err = g.comeAndGo(ctx)
	if err == nil {
		err = g.settle(ctx, a)
	}
	enough()
	senders.Wait()
	close(failed)
	for e := range failed {
		err = errors.Join(err, e)
	}
	if err != nil {
		return err
	}
	if err := g.await(ctx, "all messages", g.patience(), func() (bool, string) {
		n := g.ledger.missing()
		return n == 0, fmt.Sprintf("%d are missing", n)
	}); err != nil {
		return err
	}
	if err := g.leaveAll(); err != nil { // then all that they have handled is known
		return err
	}
	return g.check()
}

// send sends the messages of a key one after the other until ctx ends.
func (g *group) send(ctx context.Context, p *client.Producer, key string) error {
	tick := time.NewTicker(60 * time.Millisecond)
	defer tick.Stop()
	for number := 0; ; number++ {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		text := fmt.Sprintf("%s/%d", key, number)
		sent, err := p.Send(context.WithoutCancel(ctx), &client.Message{Topic: g.name, Body: []byte(text), OrderKey: key, Keys: []string{text}})
		if err != nil {
			return fmt.Errorf("send %s: %w", text, err)
		}
		g.ledger.send(place{sent.Queue.ID, sent.Offset}, text)
	}
}

// comeAndGo has somebody join or leave every two seconds or so.
func (g *group) comeAndGo(ctx context.Context) error {
	end := time.After(g.mix.duration)
	for {
		select {
		case <-end:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second + time.Duration(g.rand.IntN(2000))*time.Millisecond):
		}
		var err error
		if n := len(g.members); n <= least || n < most && g.rand.IntN(2) == 0 {
			err = g.add(kinds[g.rand.IntN(3)])
		} else {
			err = g.remove(g.rand.IntN(n))
		}
		if err != nil {
			return err
		}
	}
}

func (g *group) add(k kind) error {
	m, err := g.join(k)
	if err != nil {
		return err
	}
	g.members = append(g.members, m)
	g.joined[k]++
	return nil
}

func (g *group) remove(i int) error {
	m := g.members[i]
	g.members = append(g.members[:i], g.members[i+1:]...)
	g.left[m.kind]++
	return m.leave()
}

// leaveAll has all members leave at the same time: Java's take seconds.
func (g *group) leaveAll() error {
	problems := make([]error, len(g.members))
	var all sync.WaitGroup
	for i, m := range g.members {
		g.left[m.kind]++
		all.Go(func() { problems[i] = m.leave() })
	}
	all.Wait()
	g.members = nil
	return errors.Join(problems...)
}

// settle has one member of each kind at least, and waits until each has the queues that the rule gives it. In ordered groups the official Go
// clients leave first: they give locks back only then, so that others would have to wait for the end of their leases.
func (g *group) settle(ctx context.Context, a *admin.Client) error {
	for i, m := range slices.Backward(g.members) {
		if g.ordered && m.kind == officialGo {
			if err := g.remove(i); err != nil {
				return err
			}
		}
	}
	for _, k := range kinds {
		if slices.ContainsFunc(g.members, func(m *member) bool { return m.kind == k }) || g.ordered && k == officialGo {
			continue
		}
		if err := g.add(k); err != nil {
			return err
		}
	}
	route, err := a.Route(ctx, g.name)
	if err != nil {
		return err
	}
	var all []client.Queue
	for i := range queues {
		all = append(all, client.Queue{Topic: g.name, Broker: route.Brokers[0].Name, ID: i})
	}
	begin := time.Now() // those that are programs have to start first
	if err := g.await(ctx, "all members in the group", starting, func() (bool, string) { return g.owners.present(len(g.members), begin) }); err != nil {
		return err
	}
	begin = time.Now()
	defer func() { g.settled = time.Since(begin) }()
	return g.await(ctx, "the queues that the rule gives each member", g.patience(), func() (bool, string) { return g.owners.agree(len(g.members), all) })
}

func (g *group) patience() time.Duration {
	if g.ordered {
		return patience + lease
	}
	return patience
}

// await looks again and again until it holds.
func (g *group) await(ctx context.Context, what string, limit time.Duration, holds func() (bool, string)) error {
	end := time.After(limit)
	for {
		ok, instead := holds()
		if ok {
			return nil
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		case <-end:
			return fmt.Errorf("after %v there is not: %s; %s", limit, what, instead)
		}
	}
}

// check tells what is wrong with what was handled, and with who had which queue.
func (g *group) check() error {
	g.account = g.ledger.close(g.ordered, g.owners.lost)
	if len(g.account.faults) > 0 {
		return errors.New(strings.Join(g.account.faults, "; "))
	}
	limit := patience
	if g.ordered {
		limit = 0 // nobody takes a queue before it has its lock
	}
	if g.owners.longest > limit {
		return fmt.Errorf("two members had the same queue for %v", g.owners.longest)
	}
	return nil
}

// notes are the figures of the group.
func (g *group) notes() string {
	text := ""
	if g.owners == nil {
		return "nobody has joined"
	}
	for _, k := range kinds {
		text += fmt.Sprintf("%s +%d -%d, ", k, g.joined[k], g.left[k])
	}
	text += fmt.Sprintf("%d looks, two had a queue for %.1f s at most, agreed after %.1f s", len(g.owners.looks), g.owners.longest.Seconds(), g.settled.Seconds())
	a := g.account
	if a == nil {
		return text
	}
	text += fmt.Sprintf("; %d messages, handled %d times: again", a.sent, a.handled)
	for _, k := range kinds {
		text += fmt.Sprintf(" %d after %s,", a.again[k], k)
	}
	return text + fmt.Sprintf(" %d by the same member, %d without a known reason, %.1f s later at most", a.back, a.odd, a.late.Seconds())
}
