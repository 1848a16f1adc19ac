package cluster_test

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// hold is how long a node waits for a leader.
const hold = 2 * time.Second

// pipe keeps sends in flight through one node and repeats none, like the asynchronous sends of an official client. A body is its queue offset.
type pipe struct {
	t      testing.TB
	via    *node
	topic  string
	conn   *remoting.Client
	window chan struct{} // has the sends in flight
	acked  atomic.Int64
	failed atomic.Pointer[failure] // first
	stop   atomic.Bool
	sent   chan int // how many, in the end
}

type failure struct {
	at  time.Time
	err error
}

// startPipe returns when a shard acknowledges sends to a new topic.
func startPipe(via *node, shard int, topic string) *pipe {
	t, status := via.t, via.awaitLeaders()[shard]
	_, port, _ := net.SplitHostPort(via.address)
	for _, n := range status.Nodes {
		if n.Address == via.address && n.Port != 0 {
			port = strconv.Itoa(n.Port)
		}
	}
	via.admin(func(ctx context.Context, a *admin.Client) error {
		return a.PutTopic(ctx, topic, admin.TopicConfig{ReadQueues: 1, WriteQueues: 1, Perm: admin.PermRead | admin.PermWrite})
	})
	conn, err := remoting.Dial(t.Context(), net.JoinHostPort(via.host(), port), remoting.ClientOptions{Timeout: limit})
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	p := &pipe{t: t, via: via, topic: topic, conn: conn, window: make(chan struct{}, 16), sent: make(chan int, 1)}
	eventually(t, func() error { return p.outcome(0)(conn.Call(t.Context(), p.message(0))) }) // the shard has the topic
	go p.run()
	p.awaitProgress()
	return p
}

func (p *pipe) message(n int) *protocol.Command {
	c := &protocol.Command{Code: protocol.ReqSendMessageV2, Version: protocol.ServerVersion, Body: fmt.Append(nil, n)}
	h := protocol.SendMessageRequest{ProducerGroup: []byte("pipe"), Topic: []byte(p.topic), DefaultTopic: []byte("none"), BornTimestamp: time.Now().UnixMilli()}
	h.EncodeShort(&c.Ext)
	if n%2 == 0 {
		c.Ext.Set("i", fmt.Sprintf("UNIQ_KEY\x01%032X\x02", n))
	}
	return c
}

// outcome checks the answer to message n.
func (p *pipe) outcome(n int) func(*protocol.Command, error) error {
	return func(a *protocol.Command, err error) error {
		if err != nil {
			return err
		}
		if offset, _ := a.Ext.Get("queueOffset"); a.Code != protocol.RespSuccess || string(offset) != strconv.Itoa(n) {
			return fmt.Errorf("message %d has code %d and offset %q: %s", n, a.Code, offset, a.Remark)
		}
		p.acked.Add(1)
		return nil
	}
}

func (p *pipe) run() {
	n := 1
	for ; !p.stop.Load() && p.failed.Load() == nil; n++ {
		p.window <- struct{}{}
		check := p.outcome(n)
		p.conn.Go(p.message(n), func(a *protocol.Command, err error) {
			if err := check(a, err); err != nil {
				p.failed.CompareAndSwap(nil, &failure{time.Now(), err})
			}
			<-p.window
		})
	}
	for range cap(p.window) {
		p.window <- struct{}{}
	}
	p.sent <- n
}

func (p *pipe) awaitProgress() {
	enough := p.acked.Load() + 2*int64(cap(p.window))
	eventually(p.t, func() error {
		if n := p.acked.Load(); n < enough && p.failed.Load() == nil {
			return fmt.Errorf("%s gets no further than %d messages", p.topic, n)
		}
		return nil
	})
}

// check ends the pipe after a leader was killed. No send may have failed, unless the machine was too slow for an election in time; none is stored twice.
func (p *pipe) check(killed time.Time, election time.Duration) {
	p.awaitProgress()
	p.stop.Store(true)
	sent, stored, seen := <-p.sent, p.via.read(p.topic), map[string]bool{}
	for at, body := range stored {
		require.False(p.t, seen[body], "%q is stored twice in %s", body, p.topic)
		seen[body] = true
		require.True(p.t, p.failed.Load() != nil || body == fmt.Sprint(at.offset), "%q is at %v", body, at)
	}
	if f := p.failed.Load(); f != nil && min(f.at.Sub(killed), election) > hold*3/4 {
		p.t.Logf("%s: no leader for %v: %v", p.topic, election, f.err)
		return
	}
	require.NoError(p.t, cmp.Or(p.failed.Load(), &failure{}).err, "sends through a follower are held")
	require.Len(p.t, stored, sent)
	p.conn.Close()
}
