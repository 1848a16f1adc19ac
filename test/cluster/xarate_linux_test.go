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
	"github.com/metaqio/metaq/client/admin"
)

// BenchmarkXA compares a database and MetaQ with two database servers, under one Narayana. All sync their logs.
func BenchmarkXA(b *testing.B) {
	const threads, accounts, rounds, perRound, warmUps = 16, 10_000, 5, 4000, 2
	single, three, api := newNode(b), newGroup(b).form(len(shardNames)), newAPIClient(b, "")
	single.start()
	single.awaitReady()
	api.createBank(single, 1, "transfers", "booked")
	api.createBank(three[0], 1, "transfers", "booked")
	books, queues := startPostgres(b), startPostgres(b)
	books.openAccounts(accounts)
	queues.exec("CREATE TABLE inputs (id int PRIMARY KEY, body text NOT NULL); CREATE TABLE outputs (id bigserial PRIMARY KEY, body text NOT NULL)")
	j := startXADriver(b, group{single}, []string{"-Xms1g", "-Xmx1g", "-XX:+UseParallelGC"}, "Rate",
		b.TempDir(), books.jdbc(), queues.jdbc(), strconv.Itoa(threads), strconv.Itoa(accounts))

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
			require.NoError(b, err)
			if round >= warmUps {
				side.took += took
				side.rates = append(side.rates, int(perRound/took.Seconds()))
			}
		}
	}

	const each = (warmUps + rounds) * perRound
	require.Equal(b, []int{len(sides) * each, len(sides) * each},
		books.numbers("SELECT unnest(ARRAY[count(*), count(DISTINCT id)]) FROM transfers"))
	require.Equal(b, each, queues.count("outputs"))
	require.Len(b, single.read("booked"), each)
	require.Len(b, three[0].read("booked"), each)
	for _, side := range sides {
		b.Logf("%-25s %5.0f transfers/s, %3.0f %%; rounds: %v", side.name, rounds*perRound/side.took.Seconds(), 100*sides[0].took.Seconds()/side.took.Seconds(), side.rates)
	}
	b.ReportMetric(sides[0].took.Seconds()/sides[1].took.Seconds(), "one-node/databases")
	b.ReportMetric(sides[0].took.Seconds()/sides[2].took.Seconds(), "three-nodes/databases")
}

// BenchmarkAckAndSend compares the call with a send and an acknowledgement made apart. It needs the machine for itself.
func BenchmarkAckAndSend(b *testing.B) {
	for _, nodes := range []int{1, 3} {
		b.Run(fmt.Sprint("nodes=", nodes), func(b *testing.B) {
			g := newGroup(b)[:nodes]
			if nodes > 1 {
				g.form(nodes)
			} else {
				g[0].start()
				g[0].awaitReady()
			}
			g.putTransformTopics()
			p, r := transformClient(b, g.addresses())
			rate := func(finish func(*client.Delivery, *client.Message) error) float64 {
				const count = 8000
				sendInputs(b, p, 0, count)
				var left atomic.Int64
				left.Store(count)
				var running sync.WaitGroup
				began := time.Now()
				for range 16 {
					running.Go(func() {
						for left.Add(-1) >= 0 {
							ds, err := r.Receive(b.Context(), 1)
							if err == nil {
								err = finish(ds[0], &client.Message{Topic: "outputs", Body: ds[0].Body})
							}
							if err != nil {
								b.Error(err)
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
					return r.AckAndSend(b.Context(), p, []*client.Delivery{d}, m)
				})
				apart := rate(func(d *client.Delivery, m *client.Message) error {
					if _, err := p.Send(b.Context(), m); err != nil {
						return err
					}
					return r.Ack(b.Context(), d)
				})
				b.Logf("%.0f a second together, %.0f apart", together, apart)
				ratios = append(ratios, together/apart)
			}
			slices.Sort(ratios)
			b.Logf("ratios: %.2f", ratios)
			b.ReportMetric(ratios[len(ratios)/2], "together/apart")
		})
	}
}

func transformClient(t testing.TB, addresses string, options ...client.ConsumerOption) (*client.Producer, *client.Receiver) {
	c, err := client.New(addresses, client.WithLogger(nil))
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	p, err := c.Producer(client.SendLimit(limit))
	require.NoError(t, err)
	r, err := c.Receiver("transformers", append(options, client.Subscribe("inputs", ""), client.FromFirst())...)
	require.NoError(t, err)
	return p, r
}

func sendInputs(t testing.TB, p *client.Producer, from, to int) {
	for i := from; i < to; i++ {
		p.SendAsync(t.Context(), &client.Message{Topic: "inputs", Body: []byte(strconv.Itoa(i))}, nil)
	}
	require.NoError(t, p.Flush(t.Context()))
}

func (g group) putTransformTopics() {
	for _, name := range []string{"inputs", "outputs"} {
		g[0].putTopic(name, admin.TopicConfig{ReadQueues: 2, WriteQueues: 2, Perm: admin.PermRead | admin.PermWrite})
	}
}
