//go:build xa

package cluster_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
