package server_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/broker/lifecycle/archiving"
)

// loseCatalog fills the log until it lacks its beginning, and restarts without the views and their second copy.
func (r archiveRig) loseCatalog(filler string) {
	r.fill(filler, 4)
	r.fill(filler, 4)
	require.Eventually(r.t, func() bool { return r.Broker().Shard().Log().Start() > 9<<20 }, time.Minute, 20*time.Millisecond)
	r.stop()
	for _, folder := range []string{"views", "memory"} {
		require.NoError(r.t, os.RemoveAll(filepath.Join(r.data, "broker-a", folder)))
	}
	r.restart(r.conf())
}

func (r archiveRig) recover() (state archiving.Recovered, err error) {
	for err == nil && !state.Done {
		state, err = r.Broker().Archive.Recover(r.t.Context(), "audit")
	}
	return state, err
}

func (r archiveRig) requireMessages(want int64) {
	r.t.Helper()
	for next := int64(0); next < want; {
		page, err := r.admin.Pull(r.t.Context(), admin.Queue{Topic: "audit", Broker: "broker-a"}, next, 32, "*", 0)
		require.NoError(r.t, err)
		require.Equal(r.t, want, page.Max)
		require.NotEmpty(r.t, page.Messages)
		for _, m := range page.Messages {
			require.Equal(r.t, next, m.Offset)
			next++
		}
	}
}

func TestALostCatalogComesBackBesideNewerObjects(t *testing.T) {
	r := startWithObjects(t)
	r.loseCatalog("audit")
	_, err := r.recover()
	require.ErrorContains(t, err, "is not archived")
	require.NoError(t, r.putKept("audit", "forever"))
	r.archiveMore()
	state, err := r.recover()
	require.NoError(t, err)
	require.Positive(t, state.Objects)
	r.requireMessages(4 * 64)
	state, err = r.recover()
	require.NoError(t, err)
	require.Zero(t, state.Objects)

	r.archiveMore()
	r.restart(r.conf())
	r.requireMessages(5 * 64)
	r.awaitProblem("")
}

func TestALostTopicComesBackFromItsObjects(t *testing.T) {
	r := startWithObjects(t)
	r.loseCatalog("filler")
	put := func(perm int32) {
		config := admin.TopicConfig{ReadQueues: 1, WriteQueues: 1, Perm: perm, Attributes: map[string]string{"retention.time": "forever"}}
		require.NoError(t, r.admin.PutTopic(t.Context(), "audit", config))
	}
	put(admin.PermRead | admin.PermWrite)
	_, err := r.recover()
	require.ErrorContains(t, err, "have to move behind its objects")
	_, err = r.admin.Send(t.Context(), admin.Queue{Topic: "audit", Broker: "broker-a"}, admin.Outgoing{Body: []byte("too early")})
	require.NoError(t, err)
	_, err = r.recover()
	require.ErrorContains(t, err, "has other messages at the offsets")

	require.NoError(t, r.admin.DeleteTopic(t.Context(), "audit"))
	put(admin.PermRead)
	state, err := r.recover()
	require.NoError(t, err)
	require.EqualValues(t, 64, state.Messages)
	put(admin.PermRead | admin.PermWrite)
	r.archiveMore()
	r.requireMessages(2 * 64)

	require.NoError(t, r.admin.DeleteTopic(t.Context(), "audit"))
	require.Eventually(t, func() bool { return len(r.files("audit/*.mqa")) == 0 }, time.Minute, 20*time.Millisecond)
}
