package pulling

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/testing/storetest"
	"github.com/metaqio/metaq/message"
)

// Client ids may be new with each start: what is kept of a group's members has a limit, and those that are connected stay.
func TestMembersHaveALimit(t *testing.T) {
	b := broadcasting(t)
	b.join(t, "G", "c0000")
	commit := func(from, to int) {
		p := b.begin()
		for i := from; i < to; i++ {
			require.True(t, p.commitMember(store.MemberName("G", fmt.Sprintf("c%04d", i)), []byte("T"), 0, 0))
		}
		require.NoError(t, p.tx.Commit(t.Context()))
	}
	count := func() int {
		b.store.Shard.RLock()
		defer b.store.Shard.RUnlock()
		return len(b.store.MembersOf("G"))
	}
	commit(0, 1000)
	require.Equal(t, 1000, count())
	commit(1000, 1050)
	require.Equal(t, maxMembers, count())
	commit(1050, 1051)
	require.Equal(t, maxMembers, count())
	b.store.Shard.RLock()
	defer b.store.Shard.RUnlock()
	require.NotNil(t, b.store.Offsets.Of([]byte("G@c0000"), []byte("T")), "it is connected")
	require.Nil(t, b.store.Offsets.Of([]byte("G@c0001"), []byte("T")))
	require.NotNil(t, b.store.Offsets.Of([]byte("G@c1050"), []byte("T")))
}

func TestNotesHaveALimit(t *testing.T) {
	var n progressBuffer
	for i := range maxBufferedProgress + 10 {
		n.set(memberQueue{"G@c", "T", int32(i)}, bufferedOffset{offset: 1})
	}
	n.set(memberQueue{"G@c", "T", 3}, bufferedOffset{offset: 2})
	require.Len(t, n.at, maxBufferedProgress)
	n.drop("G@c", "U")
	n.drop("G@d", "T")
	require.Equal(t, message.QueueOffset(2), n.at[memberQueue{"G@c", "T", 3}].offset)
	n.drop("G@c", "T")
	require.Empty(t, n.take())
}

func TestNamesOfMembers(t *testing.T) {
	group, client, ok := store.SplitMember(store.MemberName("G", "10.0.0.1@DEFAULT"))
	require.Equal(t, []any{"G", "10.0.0.1@DEFAULT", true}, []any{group, client, ok})
	for _, name := range []string{"G", "@c", "G@"} {
		_, _, ok := store.SplitMember(name)
		require.False(t, ok, name)
	}
	b := broadcasting(t)
	for id, want := range map[string]string{"c1": "S@c1", "c\x00": "", string(make([]byte, 300)): ""} {
		c := b.join(t, "S", id)
		require.Equal(t, want, b.clients.MemberOf(b.store.Groups.Get([]byte("S")), c))
		require.Empty(t, b.clients.MemberOf(b.store.Groups.Get([]byte("G")), c))
	}
}

// broadcasting is a service with topic T, group G, and group S whose members' progress it keeps.
func broadcasting(t *testing.T) *Service {
	kept := storetest.Group("S")
	kept.Group.Attributes = map[string]string{clients.AttributeProgress: "server"}
	st := storetest.Open(t, storetest.Topic("T"), storetest.Group("G"), kept)
	return &Service{store: st, clients: clients.Open(st, nil), meters: metrics.New(st)}
}

// join connects a member that broadcasts.
func (s *Service) join(t *testing.T, group, id string) *clients.Client {
	c := &clients.Client{ID: id}
	_, _, err := s.clients.Beat(c, &clients.Heartbeat{Consumers: []*clients.Consumer{{Group: group, Model: clients.Broadcasting}}})
	require.NoError(t, err)
	return c
}
