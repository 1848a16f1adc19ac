package server_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

func TestACommitThatALeaderHasReceivedIsNotRefusedForLackOfALeader(t *testing.T) {
	t.Parallel()
	all := []*member{newMember(t), newMember(t), newMember(t)}
	hung := make([]sync.RWMutex, len(all))
	for i, m := range all {
		m.disk = errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData || op.Kind == errorfs.OpFileSync {
				hung[i].RLock()
				defer hung[i].RUnlock()
			}
			return nil
		}))
	}
	startMembers(t, all...)
	defer stopAll(all)
	leader := memberAt(all, awaitPlaces(t, all).Leader)
	at := slices.Index(all, leader)
	via, other := all[(at+1)%3], all[(at+2)%3]
	via.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("T", "1", "")...)
	for _, i := range []int{(at + 1) % 3, (at + 2) % 3} { // so that the leader cannot answer
		hung[i].Lock()
		defer hung[i].Unlock()
	}

	c, err := remoting.Dial(t.Context(), via.addr, remoting.ClientOptions{Timeout: time.Minute})
	require.NoError(t, err)
	defer c.Close()
	const size = 32 << 10
	commit := &protocol.Command{Code: protocol.ReqXaCommit, Body: (&protocol.XAWork{Messages: []protocol.XAMessage{{Topic: []byte("T"), Body: make([]byte, size)}}}).Append(nil)}
	protocol.OnePhaseHeader{XID: "1:01:", Producer: "P"}.Encode(&commit.Ext)
	log := leader.broker.Shard().Log()
	before := log.Tail()
	var answer *protocol.Command
	var calling sync.WaitGroup
	calling.Go(func() { answer, err = c.Call(t.Context(), commit) })
	until(t, func() error { return unless(log.Tail() > before+size) })
	via.node.CutLink(leader.node)
	via.node.CutLink(other.node)
	calling.Wait()
	require.ErrorIs(t, err, remoting.ErrClosed, "%+v", answer)
}
