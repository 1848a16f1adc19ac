package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/state/clients"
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
			b.store.BatchCompleted(batch)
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

// The first pull of a member after a reset lists it in the log. Later ones cost no more than in any other group.
func TestSteadyPullsAndCommitsStoreNothingAboutTheirMember(t *testing.T) {
	d := &day{t: t, fs: vfs.NewCrashableMem()}
	d.open()
	defer d.b.Close()
	require.NoError(t, d.b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}))
	d.b.sendN(t, "T", 9)
	require.NoError(t, d.b.Registry.EnsureGroups(t.Context(), []string{"G"}))
	require.NoError(t, d.b.pulling.ResetOffset(t.Context(), "G", "T", []entry.QueueAt{{Offset: 2}}, true, "test"))
	m := &dayMember{d: d, id: "c1", release: &release{[]int{1}, []string{"T"}}}
	m.beat()
	pull := &pulling.Request{Group: []byte("G"), Topic: []byte("T"), Max: 1, Client: m.client}
	commit := &pulling.CommitRequest{Group: pull.Group, Topic: pull.Topic, Offset: 2, Client: m.client}
	admitted := d.b.admittedRead()
	both := func(at message.QueueOffset) {
		pull.Offset, pull.Commit = at, 2
		if _, err := d.p.pull.Pull(admitted, pull); err != nil {
			t.Error(err)
		}
		if _, err := d.p.pull.Commit(commit); err != nil {
			t.Error(err)
		}
	}
	d.pass(func(*testPass) { both(2); both(2) })
	require.NoError(t, d.b.Admin(tester).PutGroup(t.Context(), entry.DefaultGroup("other"))) // the pass is stored before
	batch := passBatch()
	d.p.Begin(batch)
	defer d.p.End()
	require.Equal(t, []entry.Member{{Client: "c1", Name: "G"}}, d.b.store.Offsets.Named("G", "T").Fence(0).Members)
	require.Zero(t, testing.AllocsPerRun(100, func() { both(5) }))
	require.True(t, batch.Empty())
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
