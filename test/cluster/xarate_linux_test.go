//go:build xa

package cluster_test

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
)

// TestXARate compares a database and MetaQ with two database servers, under one Narayana. All sync their logs.
func TestXARate(t *testing.T) {
	const threads, accounts, rounds, perRound, warmUps, target = 16, 10_000, 5, 4000, 2, 0.7
	single, three, api := newNode(t), newGroup(t).form(len(shardNames)), newAPIClient(t, "")
	single.start()
	single.awaitReady()
	api.createBank(single, 1, "transfers", "booked")
	api.createBank(three[0], 1, "transfers", "booked")
	books, queues := startPostgres(t), startPostgres(t)
	books.openAccounts(accounts)
	queues.exec("CREATE TABLE inputs (id int PRIMARY KEY, body text NOT NULL); CREATE TABLE outputs (id bigserial PRIMARY KEY, body text NOT NULL)")
	j := startXADriver(t, group{single}, []string{"-Xms1g", "-Xmx1g", "-XX:+UseParallelGC"}, "Rate",
		t.TempDir(), books.jdbc(), queues.jdbc(), strconv.Itoa(threads), strconv.Itoa(accounts))

	sides := []struct {
		name    string
		command []any
		took    time.Duration
		rates   []int
	}{
		{name: "two databases", command: []any{"database", perRound}},
		{name: "database and one node", command: []any{"metaq", perRound, single.address}},
		{name: "database and three nodes", command: []any{"metaq", perRound, three.addresses()}},
	}
	for round := range warmUps + rounds {
		for i := range sides {
			side := &sides[(round+i)%len(sides)]
			took, err := time.ParseDuration(j.ask(side.command...) + "ns")
			require.NoError(t, err)
			if round >= warmUps {
				side.took += took
				side.rates = append(side.rates, int(perRound/took.Seconds()))
			}
		}
	}

	const each = (warmUps + rounds) * perRound
	require.Equal(t, []int{len(sides) * each, len(sides) * each},
		books.numbers("SELECT unnest(ARRAY[count(*), count(DISTINCT id)]) FROM transfers"))
	require.Equal(t, each, queues.count("outputs"))
	require.Len(t, single.read("booked"), each)
	require.Len(t, three[0].read("booked"), each)
	for _, side := range sides {
		t.Logf("%-25s %5.0f transfers/s, %3.0f %%; rounds: %v", side.name, rounds*perRound/side.took.Seconds(), 100*sides[0].took.Seconds()/side.took.Seconds(), side.rates)
	}
	require.GreaterOrEqual(t, sides[0].took.Seconds()/sides[1].took.Seconds(), target)
}

// TestAckAndSendKeepsUpWithItsParts is a measurement, which needs the machine for itself.
func TestAckAndSendKeepsUpWithItsParts(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint("nodes=", nodes), func(t *testing.T) {
			g := newGroup(t)[:nodes]
			if nodes > 1 {
				g.form(nodes)
			} else {
				g[0].start()
				g[0].awaitReady()
			}
			g.putTransformTopics()
			p, r := transformClient(t, g.addresses())
			rate := func(finish func(*client.Delivery, *client.Message) error) float64 {
				const count = 8000
				sendInputs(t, p, 0, count)
				var left atomic.Int64
				left.Store(count)
				var running sync.WaitGroup
				began := time.Now()
				for range 16 {
					running.Go(func() {
						for left.Add(-1) >= 0 {
							ds, err := r.Receive(t.Context(), 1)
							if err == nil {
								err = finish(ds[0], &client.Message{Topic: "outputs", Body: ds[0].Body})
							}
							if err != nil {
								t.Error(err)
								return
							}
						}
					})
				}
				running.Wait()
				return count / time.Since(began).Seconds()
			}
			var ratios []float64
			for range 5 {
				together := rate(func(d *client.Delivery, m *client.Message) error {
					return r.AckAndSend(t.Context(), p, []*client.Delivery{d}, m)
				})
				apart := rate(func(d *client.Delivery, m *client.Message) error {
					if _, err := p.Send(t.Context(), m); err != nil {
						return err
					}
					return r.Ack(t.Context(), d)
				})
				t.Logf("%.0f a second together, %.0f apart", together, apart)
				ratios = append(ratios, together/apart)
			}
			slices.Sort(ratios)
			t.Logf("ratios: %.2f", ratios)
			require.GreaterOrEqual(t, ratios[len(ratios)/2], 0.7)
		})
	}
}
