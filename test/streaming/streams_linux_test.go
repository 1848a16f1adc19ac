//go:build streaming

package streaming

import (
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
)

func TestStreamsRestoresItsCountsFromTheChangelog(t *testing.T) {
	const repartition, changelog = "count-words-repartition", "count-counts-changelog"
	r := newRig(t, "words.in", "words.out")
	state, want := filepath.Join(r.dir, "state"), map[string]int{}

	r.sendWords(want, 1000)
	app := r.java("streams", "metaq.streaming.StreamsCount", r.broker, state)
	r.eventually(func() error { return r.committed(repartition, 1000) })
	r.end(app, syscall.SIGTERM)
	require.Equal(t, want, r.counts())
	logged := r.total(r.admin.ListEndOffsets, changelog)
	require.GreaterOrEqual(t, logged, len(want))

	require.NoError(t, os.RemoveAll(state))
	r.sendWords(want, 500)
	app = r.java("streams", "metaq.streaming.StreamsCount", r.broker, state)
	r.eventually(func() error { return r.committed(repartition, 1500) })
	r.eventually(func() error { // Streams deletes what it has committed there
		deleted := r.total(r.admin.ListStartOffsets, repartition)
		return errorUnless(deleted >= 1000, "only %d records of %s are deleted", deleted, repartition)
	})
	r.end(app, syscall.SIGTERM)
	require.Equal(t, want, r.counts())
	require.Equal(t, logged, r.printedSum(app, "restored: "))
	require.NoError(t, r.committed("words.in", 1500))
}

// Kafka Streams fails on an empty assignment, so its members wait in their join instead.
func TestStreamsStopsWhileItsGroupIsHeld(t *testing.T) {
	const repartition, observation = "count-words-repartition", 10 * time.Second
	r := newRig(t, "words.in", "words.out")
	api, want := &apiclient.Client{Address: r.node.Ready.Addresses["nameserver"]}, map[string]int{}
	member := func() (id string) {
		groups, err := r.admin.DescribeGroups(r.context(), "count")
		require.NoError(t, err)
		for _, m := range groups["count"].Members {
			id = m.MemberID
		}
		return id
	}

	r.sendWords(want, 1000)
	app := r.java("streams", "metaq.streaming.StreamsCount", r.broker, filepath.Join(r.dir, "state"))
	r.eventually(func() error { return r.committed(repartition, 1000) })
	before := member()
	require.NoError(t, api.Do(r.context(), http.MethodPost, "/groups/count/breaker/open", nil, nil))
	r.eventually(func() error {
		now := member()
		return errorUnless(now != "" && now != before, "the member has not joined again")
	})
	r.sendWords(want, 500)
	<-time.After(observation)
	require.Equal(t, 1000, r.total(r.admin.ListEndOffsets, repartition))

	require.NoError(t, api.Do(r.context(), http.MethodPost, "/groups/count/breaker/close", nil, nil))
	r.eventually(func() error { return r.committed(repartition, 1500) })
	r.end(app, syscall.SIGTERM)
	require.Equal(t, want, r.counts())
}
