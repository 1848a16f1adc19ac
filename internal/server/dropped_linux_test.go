package server_test

import (
	"context"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/server/shards"
)

// slowListener does not close until it is released.
type slowListener struct {
	*net.TCPListener
	closing  func()
	released <-chan struct{}
}

func (l slowListener) Close() error {
	l.closing()
	<-l.released
	return l.TCPListener.Close()
}

func TestANodeThatMissesTheDropOfAShardDeletesItsReplica(t *testing.T) {
	t.Parallel()
	all := []*member{newMember(t), newMember(t), newMember(t)}
	late, closing, released := all[2], make(chan struct{}), make(chan struct{})
	var slow atomic.Bool
	late.change = func(o *server.Options) {
		o.Listen = func(network, address string) (net.Listener, error) {
			ln, err := net.Listen(network, address)
			if err == nil && slow.CompareAndSwap(true, false) {
				ln = slowListener{ln.(*net.TCPListener), sync.OnceFunc(func() { close(closing) }), released}
			}
			return ln, err
		}
	}
	startMembers(t, all...)
	defer stopAll(all)
	release := sync.OnceFunc(func() { close(released) })
	defer release()
	r := newImportRig(t, all[0], "east")
	fill := func(body string) {
		r.begin()
		awaitPlaces(t, all)
		r.define("T", nil)
		r.do("POST ~/copy", encoded(sourceRecord("T", 0, body)), nil)
	}
	fill("first")
	lead := func(shard string) {
		o := late.cluster.Operator()
		o.Shard = shard
		operate(t, func(ctx context.Context) (string, error) { return o.MoveLeader(ctx, late.addr, false) })
	}

	// While the node closes the port of another shard, it drops nothing else.
	slow.Store(true)
	r.of("gone").begin()
	awaitPlaces(t, all)
	r.of("gone").end("abandon")
	<-closing
	lead("broker-a") // the slow node itself decides on the new import
	r.end("abandon")
	until(t, func() error { return unless(shards.Layout(late.broker).Find("east") == nil, "east is in the layout") })
	require.NotContains(t, late.Shards(), "east", "or a new import of that name would be refused as not empty")
	var adding sync.WaitGroup
	adding.Go(func() { _ = r.try("POST /imports", r.source(), nil) }) // fill repeats it
	until(t, func() error {
		s := shards.Layout(late.broker).Find("east")
		return unless(s != nil && s.Fork > 0, s)
	})
	release()
	adding.Wait()

	fill("second")
	lead("east")
	r.await("T", "0 second")
	for _, m := range all {
		left, err := filepath.Glob(filepath.Join(m.data, "east+*"))
		require.NoError(t, err)
		require.Empty(t, left)
	}
}
