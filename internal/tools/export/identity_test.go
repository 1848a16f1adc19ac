package export

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/metaqtest"
)

// remake deletes the topic and makes it again. The clock stands, so only the ID tells its messages from the former ones.
func (r *rig) remake() {
	require.NoError(r, r.client.DeleteTopic(r.Context(), topic))
	r.server.CreateTopic(topic, 3)
}

func TestANewTopicOfTheSameLengthIsRefused(t *testing.T) {
	r := newRig(t)
	exported := r.send(6)
	r.run()
	r.remake()
	for range 2 { // as long as the former one, and longer
		r.send(6)
		_, err := r.try()
		require.ErrorIs(t, err, errRemade)
	}
	require.Equal(t, exported, r.all())
}

func TestAFollowerEndsWithItsTopic(t *testing.T) {
	r := newRig(t)
	r.send(3)
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	e, err := Open(ctx, r.client, r.location, r.options())
	require.NoError(t, err)
	ended := make(chan error, 1)
	go func() { ended <- e.Follow(ctx, 10*time.Millisecond) }()
	require.Eventually(t, func() bool { return !e.Status().CompleteUntil.IsZero() }, time.Minute, 10*time.Millisecond)
	r.remake()
	require.ErrorIs(t, <-ended, errRemade)
}

// An earlier release has written no identity.
func TestAnExportWithoutAnIdentityGoesOn(t *testing.T) {
	r := newRig(t)
	r.send(6)
	r.run()
	require.NoError(t, r.location.Delete(t.Context(), identityName))
	r.send(3)
	r.run()
	require.Equal(t, r.sent, r.all())
	require.Contains(t, names(t, r.location), identityName)

	require.NoError(t, r.location.Delete(t.Context(), identityName))
	r.remake()
	r.advance(time.Second)
	r.send(9)
	_, err := r.try()
	require.ErrorContains(t, err, "has another message before that offset")
	require.NotContains(t, names(t, r.location), identityName)
}

func TestATopicWithoutAnIDDiffersFromItsSuccessor(t *testing.T) {
	r := newRig(t)
	require.NoError(t, createJSON(t.Context(), r.location, identityName, identity{}))
	_, err := r.try()
	require.ErrorIs(t, err, errRemade)
	require.ErrorContains(t, err, "with the ID none")
}

func TestQueuesThatCannotBeReadAreReported(t *testing.T) {
	r := newRig(t)
	exported := r.send(3)
	r.run()
	r.server.CreateTopic(topic, 5) // the export never sees these two as readable, and the first stays empty
	r.server.Send(metaqtest.Message{Topic: topic, Queue: 4, Body: []byte("x")})
	later := r.send(6)
	r.server.CreateTopic(topic, 2)
	s := r.run()
	require.Equal(t, []int64{4, 3}, []int64{s.Messages, s.Lost})
	require.Equal(t, slices.Concat(exported, later[:2], later[3:5]), r.all())
	require.Equal(t, []string{"queue 2 of shard broker-a, offsets 1 to 2: " + causeUnread, "queue 4 of shard broker-a, offsets 0 to 0: " + causeUnread}, r.warnings)

	r.warnings = nil
	r.advance(2 * time.Hour)
	require.Zero(t, r.run().Lost)
	require.Contains(t, strings.Join(r.warnings, "\n"), "still has 3 messages that are left out")
	require.Equal(t, [][]int{{0}, {1}}, [][]int{r.marked(lostPrefix), r.marked(successName)})

	first := r.location
	lostAnew := func(change ...func(*Options)) int64 {
		r.location = objectstore.Folder(vfs.NewMem(), "new")
		return r.run(change...).Lost
	}
	require.EqualValues(t, 4, lostAnew())
	require.Zero(t, lostAnew(func(o *Options) { o.From = r.hour(1) }))
	require.Zero(t, lostAnew(func(o *Options) { o.Until = r.hour(0) }))

	r.location = first
	r.server.CreateTopic(topic, 5)
	require.EqualValues(t, 3, r.run().Messages)
	require.Equal(t, append(r.sent, "x"), r.all())
}
