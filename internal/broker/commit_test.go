package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/clients"
	"github.com/metaqio/metaq/internal/broker/pulling"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// A client that takes its offset back one-way asks for it right behind, before the reset is stored.
func TestAnOffsetThatIsTakenBackIsToldAtOnce(t *testing.T) {
	b := meteredBroker(t)
	require.NoError(t, b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}))
	b.sendN(t, "T", 9)
	require.NoError(t, b.Registry.EnsureGroups(t.Context(), []string{"G"}))
	require.NoError(t, b.pulling.ResetOffset(t.Context(), "G", "T", []entry.QueueAt{{Offset: 5}}, false, "test"))
	r := &pulling.CommitRequest{Group: []byte("G"), Topic: []byte("T"), Offset: 2}
	at := func(p *testPass) message.QueueOffset {
		at, err := p.pull.Offset(r.Group, r.Topic, 0, false, nil)
		require.NoError(t, err)
		return at
	}
	for _, fails := range []bool{true, false} {
		done := make(chan struct{})
		p, batch := b.testPass(), &shard.Batch{Done: func(batch *shard.Batch) {
			b.store.Landed(batch)
			close(done)
		}}
		p.Begin(batch)
		outcome, err := p.pull.Commit(r)
		require.NoError(t, err)
		require.Equal(t, pulling.CommitPending, outcome)
		require.EqualValues(t, 2, at(p), "not stored yet")
		want := 2
		if fails {
			batch.Term, want = 1000, 5 // another leader's
		}
		p.End()
		<-done
		p.Begin(passBatch())
		require.EqualValues(t, want, at(p))
		p.End()
	}
}

// Members connect again before they say who they are. What such a connection commits may be old.
func TestAfterAStartUnknownClientsOnlyCommitForward(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &day{t: t, fs: vfs.NewCrashableMem()}
		d.open()
		require.NoError(t, d.b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}))
		d.b.sendN(t, "T", 9)
		set := func(off message.QueueOffset, c *clients.Client) message.QueueOffset {
			_, err := d.b.pulling.Commit(t.Context(), &pulling.CommitRequest{Group: []byte("G"), Topic: []byte("T"), Offset: off, Client: c})
			require.NoError(t, err)
			return d.b.store.Committed("G", "T")[0].Offset
		}
		require.EqualValues(t, 6, set(6, nil))
		require.EqualValues(t, 5, set(5, nil), "a group that is new has no members from before")
		require.NoError(t, d.b.Close())
		d.open()
		defer d.b.Close()
		<-time.After(29 * time.Second)
		require.EqualValues(t, 5, set(2, nil))
		require.EqualValues(t, 1, d.b.Stats.IgnoredCommits.Load())
		require.EqualValues(t, 7, set(7, nil))
		require.EqualValues(t, 4, set(4, &clients.Client{ID: "admin"}))
		<-time.After(time.Second)
		require.EqualValues(t, 2, set(2, nil))
	})
}
