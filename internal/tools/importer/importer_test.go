package importer

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/tools/importer/source"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/metaqtest"
)

type doer func(ctx context.Context, method, path string, in, out any) error

func (d doer) Do(ctx context.Context, method, path string, in, out any) error {
	return d(ctx, method, path, in, out)
}

// begin starts to import a broker with one message. before sees each later request to MetaQ, and may refuse it.
func begin(t *testing.T, before func(path string) error) (*Importer, *Plan, importing.Import) {
	old, api := metaqtest.Start(t), &apiclient.Client{Address: metaqtest.Start(t).Addr()}
	old.CreateTopic("orders", 1)
	old.Send(metaqtest.Message{Topic: "orders", Body: []byte("one")})
	im := &Importer{
		Source: source.New(source.Options{Nameservers: []string{old.Addr()}, Timeout: time.Minute}), Target: api,
		Say: t.Logf, Progress: func(string, importing.Progress) {},
	}
	t.Cleanup(im.Source.Close)
	plan, err := im.Check(t.Context())
	require.NoError(t, err)
	var state importing.Import
	require.NoError(t, api.Do(t.Context(), http.MethodPost, "/imports", plan.Brokers[0].Source, &state))
	im.Target = doer(func(ctx context.Context, method, path string, in, out any) error {
		if err := before(path); err != nil {
			return err
		}
		return api.Do(ctx, method, path, in, out)
	})
	return im, plan, state
}

func TestASlowRoundWithLittleToCopyHasCaughtUp(t *testing.T) {
	rounds := 0
	im, _, state := begin(t, func(path string) error {
		if strings.HasSuffix(path, "/queues") {
			if rounds++; rounds > 1 {
				return finalf("there is another round")
			}
		}
		return nil
	})
	j := im.newJob(state, &reporter{Importer: im})
	j.shortRound = 0
	require.NoError(t, j.follow(t.Context(), true))
	require.Equal(t, 1, j.copies)
}

func TestFollowWaitsForAServerThatIsAway(t *testing.T) {
	away := []error{problem.New(http.StatusServiceUnavailable, problem.Starting, "the node is starting", ""), http.ErrServerClosed}
	var asked atomic.Int32
	im, plan, _ := begin(t, func(path string) error {
		if path == "/imports" {
			if n := int(asked.Add(1)) - 2; n >= 0 && n < len(away) { // the first request begins the import
				return away[n]
			}
		}
		return nil
	})
	require.NoError(t, im.Follow(t.Context(), plan, true))
	require.Greater(t, int(asked.Load()), 1+len(away))
}

func TestANodeThatIsDownBlocksOnlyNewShards(t *testing.T) {
	status := health.Status{Nodes: []health.NodeStatus{{Up: true}, {}}}
	status.Nodes[1].Address = "b:10911"
	var adding, begun Findings
	adding.checkNodes(&status, true)
	require.ErrorContains(t, adding.Err(), "node b:10911 is down")
	begun.checkNodes(&status, false)
	require.Equal(t, Findings{Notes: []string{"MetaQ's node b:10911 is down: see `metaq cluster status`"}}, begun)
}

func TestAnOlderServerStillGetsTheUsers(t *testing.T) {
	var added []string
	j := &job{Importer: &Importer{Target: doer(func(_ context.Context, _, path string, in, _ any) error {
		if path != "/access/import" {
			return problem.New(http.StatusNotFound, "unknown-route", "", "")
		}
		added = append(added, in.(access.ImportedAccount).Name)
		return nil
	})}}
	var f Findings
	require.NoError(t, j.putUsers(t.Context(), []access.SourceUser{{Name: "locked", Disabled: true}, {Name: "shop"}}, false, f.remark))
	require.Equal(t, []string{"shop"}, added)
	require.Len(t, f.Notes, 2)
	require.NoError(t, j.releaseUsers(t.Context()))
}
