package client_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/metaqtest"
)

// follower is a consumer that runs while messages are sent, and notes where each has come from.
type follower struct {
	mu      sync.Mutex
	from    map[string][]string // by body
	last    map[client.Queue]int64
	rewinds int
	grown   chan struct{}
}

func newFollower() *follower {
	return &follower{from: map[string][]string{}, last: map[client.Queue]int64{}, grown: make(chan struct{}, 1)}
}

func (f *follower) note(d *client.Delivery) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.from[string(d.Body)] = append(f.from[string(d.Body)], fmt.Sprint(d.Queue, d.Offset, d.ID()))
	if last, seen := f.last[d.Queue]; seen && d.Offset <= last {
		f.rewinds++
	}
	f.last[d.Queue] = d.Offset
	select {
	case f.grown <- struct{}{}:
	default:
	}
}

// await returns when each message has come from where its result says.
func (f *follower) await(b *burster) {
	require.Empty(b.t, b.errs)
	for name, s := range b.sent {
		for !f.has(name, fmt.Sprint(s.Queue, s.Offset, s.ID)) {
			await(b.t, f.grown)
		}
	}
}

func (f *follower) has(name, from string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Contains(f.from[name], from)
}

// followers start each kind of consumer that pulls.
var followers = map[string]func(b *burster, f *follower){
	"push":      pushTo(),
	"ordered":   pushTo(client.Ordered()),
	"broadcast": pushTo(client.Broadcast()),
	"assigned": func(b *burster, f *follower) {
		p := must(b.client.Puller("assigned", client.FromFirst()))
		require.NoError(b.t, p.Assign(within(b.t), must(p.Queues(within(b.t), "T"))...))
		var polling sync.WaitGroup
		b.t.Cleanup(polling.Wait)
		polling.Go(func() {
			for b.t.Context().Err() == nil {
				got, _ := p.Poll(b.t.Context(), 100)
				for _, d := range got {
					f.note(d)
				}
			}
		})
	},
}

func pushTo(opts ...client.ConsumerOption) func(*burster, *follower) {
	return func(b *burster, f *follower) {
		k := must(b.client.Consumer(fresh("G"), func(_ context.Context, d *client.Delivery) error {
			f.note(d)
			return nil
		}, slices.Concat(opts, []client.ConsumerOption{client.Subscribe("T", "tag"), client.FromFirst()})...))
		b.t.Cleanup(func() { _ = k.Close() })
		require.NoError(b.t, k.Ready(within(b.t)))
	}
}

// untilJoined sends until consumers have pulled many queues with one request, and some times more.
func (b *burster) untilJoined() {
	for before := b.pulls.Load(); b.pulls.Load() < before+5; b.burst(100) {
		require.Less(b.t, b.count, 100_000, "no pulls are joined")
	}
}

func TestBusyQueuesArePulledWithOneRequest(t *testing.T) {
	for kind, start := range followers {
		t.Run(kind, func(t *testing.T) {
			b, f := newBurster(t, serverWith(t, 16).Addr()), newFollower()
			b.keys = 50
			start(b, f)
			b.untilJoined()
			f.await(b)
			f.mu.Lock()
			defer f.mu.Unlock()
			for name, from := range f.from {
				require.Len(t, from, 1, name)
			}
			if kind == "ordered" || kind == "assigned" {
				require.Zero(t, f.rewinds)
			}
		})
	}
}

func TestJointPullsOutliveALeader(t *testing.T) {
	for _, shards := range []string{"3", "1"} {
		t.Run(shards+" shards", func(t *testing.T) {
			nodes := metaqtest.StartCluster(t, metaqtest.Setting("shards", shards))
			nodes.CreateTopic("T", 8)
			leader, through := nodes.Leader(nodes.Shards()[0]), ""
			if shards == "1" {
				through = slices.DeleteFunc(nodes.Nodes(), func(n *metaqtest.Node) bool { return n == leader })[0].Addr()
			}
			b := newBursterThrough(t, nodes.Addr(), dialOnly(through), nil, client.Retries(100))
			b.keys = 50
			var all []*follower
			for _, start := range followers {
				all = append(all, newFollower())
				start(b, all[len(all)-1])
			}
			b.untilJoined()
			for range 300 {
				b.send(t.Context(), b.message())
			}
			leader.Kill()
			b.burst(100)
			b.untilJoined()
			for _, f := range all {
				f.await(b)
			}
		})
	}
}

func TestQueuesArePulledAloneIfTheJointPullIsRefused(t *testing.T) {
	srv := serverWith(t, 16)
	refusing := rewriting(func(b []byte) []byte {
		return bytes.ReplaceAll(b, headOf(protocol.ReqPullQueues), headOf(protocol.ReqPullQueues+1000))
	})
	producer, consumer, f := newBurster(t, srv.Addr()), &burster{t: t}, newFollower()
	producer.keys = 50
	consumer.client = quiet(t, srv.Addr(), refusing.option)
	followers["assigned"](consumer, f)
	for refusing.changes.Load() < 5 {
		require.Less(t, producer.count, 100_000)
		producer.burst(100)
	}
	f.await(producer)
}

func TestJointPullsAreSignedWithTheirBodies(t *testing.T) {
	srv := serverWith(t, 16)
	var signed, unsigned atomic.Int64
	key := protocol.NewSigningKey("secret")
	watch := tapped(func(cmd *protocol.Command) {
		switch {
		case cmd.Code != protocol.ReqPullQueues:
		case new(protocol.Signer).Verify(&key, cmd):
			signed.Add(1)
		default:
			unsigned.Add(1)
		}
	})
	producer, consumer, f := newBurster(t, srv.Addr()), &burster{t: t}, newFollower()
	producer.keys = 50
	consumer.client = quiet(t, srv.Addr(), watch, client.WithCredentials("shop", "secret"))
	followers["assigned"](consumer, f)
	for signed.Load()+unsigned.Load() < 5 {
		require.Less(t, producer.count, 100_000)
		producer.burst(100)
	}
	f.await(producer)
	require.Zero(t, unsigned.Load())
}
