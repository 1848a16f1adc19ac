package classic_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

func syncsOfLog(op errorfs.Op) bool { return inLog(op) && op.Kind == errorfs.OpFileSyncData }

// bothDrivers runs a test on a server whose disk can be made to hang.
func bothDrivers(t *testing.T, test func(t *testing.T, r *rig, g *gate)) {
	for _, noLoop := range []bool{false, true} {
		t.Run(fmt.Sprintf("goroutines %v", noLoop), func(t *testing.T) {
			g := newGate(syncsOfLog)
			r := start(t, rigOptions{noLoop: noLoop, broker: g.wrap, shard: func(o *shard.Options) { o.Durability = shard.Sync }})
			defer g.release()
			test(t, r, g)
		})
	}
}

// While a sync hangs, everybody is served who needs no sync, also on the connection whose message is being stored, and also when it has happened before.
func TestAHangingSyncFreezesNothingElse(t *testing.T) {
	bothDrivers(t, func(t *testing.T, r *rig, g *gate) {
		var clients []*client
		for range 4 { // on each of the loops
			clients = append(clients, r.client(t))
		}
		clients[0].makeTopic("T", 1)
		clients[0].ok(protocol.ReqSendMessage, sendFields("T", 0, "", nil), []byte("before"))
		g.closed.Store(true)
		var sent []<-chan *protocol.Command
		for i, c := range clients {
			sent = append(sent, c.later(protocol.ReqSendMessage, sendFields("T", 0, "", nil), []byte("x")))
			eventually(t, func() bool { return g.held.Load() > 0 }, "a sync hangs")
			for _, other := range clients {
				other.ok(protocol.ReqHeartBeat, nil, []byte(fmt.Sprintf(`{"clientID":"c%d","producerDataSet":[{"groupName":"P"}],"consumerDataSet":[]}`, i)))
				a := other.ok(protocol.ReqGetMaxOffset, ext{"topic": "T", "queueId": 0}, nil)
				require.Equal(t, "1", value(a, "offset"), "nothing counts that is not stored")
			}
		}
		for _, a := range sent {
			require.Empty(t, a, "nothing is acknowledged that is not stored")
		}
		g.release()
		for _, a := range sent {
			require.Equal(t, int32(protocol.RespSuccess), wait(t, a).Code)
		}
		a := clients[0].ok(protocol.ReqGetMaxOffset, ext{"topic": "T", "queueId": 0}, nil)
		require.Equal(t, "5", value(a, "offset"))
	})
}

// While a sync hangs, 20 producers go on sending: a ring or so of it is taken, the rest waits with them. Nobody is refused, nobody else waits, and it goes on by itself.
func TestWhatWaitsForTheTailIsBounded(t *testing.T) {
	const producers, messages, size = 20, 10, 200_000 // 40 MB; the ring has 4 MiB
	bothDrivers(t, func(t *testing.T, r *rig, g *gate) {
		c := r.client(t)
		c.makeTopic("T", 1)
		g.closed.Store(true)
		var sent []<-chan *protocol.Command
		for range producers {
			p := r.client(t)
			for range messages {
				sent = append(sent, p.later(protocol.ReqSendMessage, sendFields("T", 0, "", nil), []byte(strings.Repeat("x", size))))
			}
		}
		eventually(t, func() bool { return r.b.Shard().Overloaded(true) }, "much waits")
		for range 100 {
			c.ok(protocol.ReqGetMaxOffset, ext{"topic": "T", "queueId": 0}, nil)
		}
		require.Less(t, r.server.Stats().BytesIn, int64(producers*messages*size/2))
		g.release()
		for _, a := range sent {
			got := wait(t, a)
			require.Equal(t, int32(protocol.RespSuccess), got.Code, got.Remark)
		}
		require.False(t, r.b.Shard().Overloaded(true))
	})
}

// gate holds up, or fails, operations of the disk that it is told to.
type gate struct {
	closed  atomic.Bool
	fails   error // instead of holding up
	matches func(op errorfs.Op) bool
	open    chan struct{}
	once    sync.Once
	held    atomic.Int64
}

func newGate(matches func(op errorfs.Op) bool) *gate {
	return &gate{matches: matches, open: make(chan struct{})}
}

// wrap puts the gate before a broker's disk.
func (g *gate) wrap(o *broker.Options) {
	o.Shard.FS = errorfs.Wrap(o.Shard.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if !g.closed.Load() || !g.matches(op) {
			return nil
		}
		g.held.Add(1)
		if g.fails == nil {
			<-g.open
		}
		return g.fails
	}))
}

// release lets everything through for good.
func (g *gate) release() {
	g.closed.Store(false)
	g.once.Do(func() { close(g.open) })
}

func inLog(op errorfs.Op) bool {
	return strings.HasSuffix(op.Path, ".log") && strings.Contains(op.Path, "log/")
}
