//go:build xa

package cluster_test

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/health"
)

const (
	bankAccounts = 50

	// xaBranches is how many a transfer has whose output goes to another shard than its input: two shards and the database.
	xaBranches = 3

	killApplication, killLeader, killDatabase = "application", "leader", "database"
)

// xaKill names a victim and a step of metaq.xa.Trap. At "before-commit-1" the manager has logged its decision.
type xaKill struct{ victim, step string }

func everyKill(steps ...string) (kills []xaKill) {
	for _, step := range steps {
		for _, victim := range []string{killApplication, killLeader, killDatabase} {
			kills = append(kills, xaKill{victim, step})
		}
	}
	return kills
}

func TestXAKillsUnderNarayana(t *testing.T) {
	t.Parallel()
	kills := []xaKill{
		{killApplication, "after-prepare-3"},
		{killLeader, "after-prepare-1"},
		{killDatabase, "before-commit-1"},
		{killApplication, "before-commit-1"},
		{killLeader, "before-rollback-1"},
	}
	if xaLong {
		kills = nil
		for _, call := range []string{"prepare", "commit", "rollback"} {
			for i := 1; i <= xaBranches; i++ {
				kills = append(kills, everyKill(fmt.Sprintf("before-%s-%d", call, i), fmt.Sprintf("after-%s-%d", call, i))...)
			}
		}
	}
	b := startBank(t, "narayana", 1)
	for _, k := range kills {
		b.killAt(k)
	}
	require.Positive(t, b.leaderKills[true], "no request went through a follower")
	require.Positive(t, b.leaderKills[false], "no request went to the leader")
	b.commitByHand()
	b.audit()
}

func TestXAKillsUnderAtomikos(t *testing.T) {
	t.Parallel()
	kills := []xaKill{{killApplication, "after-commit-1"}}
	if xaLong {
		kills = everyKill("after-prepare-1", "after-prepare-3", "before-commit-1", "after-commit-1", "before-rollback-1")
	}
	b := startBank(t, "atomikos", 1)
	for _, k := range kills {
		b.killAt(k)
	}
	b.audit()
}

// TestXAKillsUnderLoad also hits requests that are on their way.
func TestXAKillsUnderLoad(t *testing.T) {
	t.Parallel()
	b := startBank(t, "narayana", 4)
	rounds := 3 // one for each victim
	if xaLong {
		rounds = 12
	}
	for round := range rounds {
		before := b.transfers
		for range 20 {
			var batch []object
			for range 20 {
				batch = append(batch, object{"body": b.next(rand.N(2) == 0)})
			}
			_, err := b.api.sendBatch(t.Context(), b.g[0], "transfers", batch...)
			require.NoError(t, err)
		}
		eventually(t, func() error {
			if booked := b.db.count("transfers"); booked < before+20 {
				return fmt.Errorf("%d of %d transfers are booked", booked, b.transfers)
			}
			return nil
		})
		switch round % 3 {
		case 0:
			b.app.kill()
			b.app.restart()
		case 1:
			leader := b.leader(shardNames[round/3%len(shardNames)])
			leader.kill()
			b.g.without(leader)[0].awaitLeaders()
			leader.start(b.g.join())
			b.g.awaitWhole()
		case 2:
			b.db.kill()
			b.db.start()
		}
		b.awaitSettled()
	}
	b.audit()
}

// bank is three nodes, a database and metaq.xa.Bank, with the books as they should be.
type bank struct {
	t           *testing.T
	g           group
	api         *apiClient
	db          *postgres
	app         *jvm
	transfers   int
	balances    []int
	leaderKills map[bool]int // by whether the application talked to a follower
}

func startBank(t *testing.T, manager string, threads int) *bank {
	b := &bank{
		t: t, g: newGroup(t).form(len(shardNames)), api: newAPIClient(t, ""), db: startPostgres(t),
		balances: slices.Repeat([]int{openingBalance}, bankAccounts), leaderKills: map[bool]int{},
	}
	b.api.createBank(b.g[0], 1000, "transfers", "booked")
	b.db.openAccounts(bankAccounts)
	b.app = startXADriver(t, b.g, quickJVM, "Bank", manager, t.TempDir(), b.db.jdbc(), strconv.Itoa(threads))
	for _, shard := range shardNames {
		b.api.mustSend(b.g[0], "transfers", "shard="+shard, b.next(false))
		b.awaitSettled()
	}
	for at, body := range b.g[0].read("booked") {
		require.Equal(t, strconv.Itoa(slices.Index(shardNames, at.shard)), body, "an output stays on the shard of its input")
	}
	return b
}

// next enters a transfer in the books, and returns its message.
func (b *bank) next(spread bool) string {
	accounts, amount := rand.Perm(bankAccounts), 1+rand.N(100)
	b.balances[accounts[0]] -= amount
	b.balances[accounts[1]] += amount
	b.transfers++
	return fmt.Sprint(b.transfers-1, accounts[0], accounts[1], amount, spread)
}

func (b *bank) leader(shard string) *node {
	shards := b.g[0].awaitLeaders()
	return b.g.at(shards[slices.IndexFunc(shards, func(s health.ShardStatus) bool { return s.Name == shard })].Leader)
}

// entrance is the node to which the application sends the requests for a shard.
func (b *bank) entrance(shard string) (n *node) {
	eventually(b.t, func() error {
		host, _, err := net.SplitHostPort(b.app.ask("address", shard))
		if err == nil {
			n = b.g[slices.IndexFunc(b.g, func(n *node) bool { return n.host() == host })]
		}
		return err
	})
	return n
}

// stopAt has a new transfer run up to a step, and returns the resource whose turn it is.
func (b *bank) stopAt(step, shard string) string {
	b.app.do("trap " + step)
	b.api.mustSend(b.g[0], "transfers", "shard="+shard, b.next(true))
	resource := b.app.ask("sprung")

	parts := strings.Split(step, "-")
	done, err := strconv.Atoi(parts[2])
	require.NoError(b.t, err)
	if parts[0] == "before" {
		done--
	}
	prepared := xaBranches - done
	if parts[1] == "prepare" {
		prepared = done
	}
	require.Equal(b.t, prepared, len(b.api.branches(b.g[0]))+b.db.count("pg_prepared_xacts"), "prepared branches at %s", step)
	if parts[1] != "commit" || done == 0 {
		require.Len(b.t, b.g[0].read("booked"), b.transfers-1, "outputs at %s", step)
	}
	return resource
}

func (b *bank) killAt(k xaKill) {
	begun, shard, note := time.Now(), shardNames[rand.N(len(shardNames))], ""
	if k.victim == killLeader {
		b.steer(b.leaderKills[true] <= b.leaderKills[false])
	}
	resource := b.stopAt(k.step, shard)
	switch k.victim {
	case killApplication:
		b.app.kill()
		b.app.restart()
	case killDatabase:
		b.db.kill()
		b.app.do("resume")
		b.db.start()
	case killLeader:
		if resource != "database" {
			shard = resource
		}
		leader := b.leader(shard)
		follower := b.entrance(shard) != leader
		b.leaderKills[follower]++
		note = fmt.Sprintf(" of %s (through a follower: %t)", shard, follower)
		b.app.do("unpin") // another shard may be pinned to the victim
		leader.kill()
		b.app.do("resume")
		leader.start(b.g.join())
		b.g.awaitWhole()
	}
	b.awaitSettled()
	b.t.Logf("%s (%s): killed the %s%s; settled after %v", k.step, resource, k.victim, note, time.Since(begun).Round(100*time.Millisecond))
}

// steer has the application send the requests for each shard to a follower, or to the leader.
func (b *bank) steer(throughFollower bool) {
	shards := b.g.awaitBalance() // so that no lead moves
	for _, s := range shards {
		to := b.g.at(s.Leader)
		b.awaitEntrance(s.Name, to)
		if throughFollower {
			follower := b.g.without(to)[0]
			port := netip.MustParseAddrPort(b.app.ask("address", s.Name)).Port() - netip.MustParseAddrPort(to.address).Port() + netip.MustParseAddrPort(follower.address).Port()
			b.app.do(fmt.Sprintf("pin %s %s:%d", s.Name, follower.host(), port))
			b.awaitEntrance(s.Name, follower)
		}
	}
}

func (b *bank) awaitEntrance(shard string, want *node) {
	eventually(b.t, func() error {
		if got := b.entrance(shard); got != want {
			return fmt.Errorf("requests for %s go to %s, not to %s", shard, got.address, want.address)
		}
		return nil
	})
}

// commitByHand has an operator commit the branches of a dead application. Its recovery must learn of that, and have them forgotten.
func (b *bank) commitByHand() {
	b.stopAt("before-commit-1", shardNames[0])
	b.app.kill()
	for _, branch := range b.api.branches(b.g[0]) {
		b.api.decideBranch(b.g[0], branch, "commit")
	}
	require.Len(b.t, b.api.branches(b.g[0]), xaBranches-1)
	b.app.restart()
	b.awaitSettled()
}

func (b *bank) awaitSettled() {
	b.t.Helper()
	eventually(b.t, func() error {
		if rows := b.db.count("transfers"); rows < b.transfers {
			return fmt.Errorf("%d of %d transfers are booked; MetaQ holds %v", rows, b.transfers, b.api.branches(b.g[0]))
		}
		if prepared, branches := b.db.count("pg_prepared_xacts"), b.api.branches(b.g[0]); prepared+len(branches) > 0 {
			return fmt.Errorf("the database holds %d branches, and MetaQ %v", prepared, branches)
		}
		return nil
	})
	b.requireBooks()
}

func (b *bank) requireBooks() {
	b.t.Helper()
	var ids []int
	var bodies []string
	for id := range b.transfers {
		ids, bodies = append(ids, id), append(bodies, strconv.Itoa(id))
	}
	slices.Sort(bodies)
	require.Equal(b.t, ids, b.db.numbers("SELECT id FROM transfers ORDER BY id"), "each transfer has one row")
	require.Equal(b.t, bodies, b.g[0].sortedBodies("booked"), "each transfer has one output")
	require.Equal(b.t, b.balances, b.db.numbers("SELECT balance FROM accounts ORDER BY id"))
}

// audit also shows that no input comes again: it waits for one for longer than the application's invisible time.
func (b *bank) audit() {
	b.app.kill()
	var again page[apiMessage]
	require.NoError(b.t, b.api.call(b.t.Context(), b.g[0], http.MethodPost, "/topics/transfers/receive?group=bank&wait=7s", nil, &again))
	require.Empty(b.t, again.Items)
	require.Empty(b.t, b.api.branches(b.g[0]))
	require.Zero(b.t, b.db.count("pg_prepared_xacts"))
	b.requireBooks()
	require.Equal(b.t, []int{bankAccounts * openingBalance}, b.db.numbers("SELECT sum(balance)::bigint FROM accounts"))
	b.t.Logf("each of %d transfers has one row and one output", b.transfers)
}

func TestXAExample(t *testing.T) {
	t.Parallel()
	n, api, db := newNode(t), newAPIClient(t, ""), startPostgres(t)
	n.start()
	n.awaitReady()
	api.createBank(n, 1, "transfers", "booked")
	for _, transfer := range []string{"alice bob 30", "alice bob 500", "alice bob -10", "bob alice 5"} {
		api.mustSend(n, "transfers", "", transfer)
	}
	service := newJVM(t, group{n}, slices.Concat(quickJVM, []string{"-jar", inCheckout(t, "examples/java/transfers/target/transfers.jar")})...)
	service.env = append(service.env, "DATABASE_URL="+db.jdbc())
	service.start()

	api.awaitLetters(n, "", letterCounts{Count: 2}) // -10 is refused, and alice cannot pay 500, which shows only after bob has got them
	eventually(t, func() error {
		if booked, prepared := n.sortedBodies("booked"), db.count("pg_prepared_xacts"); len(booked) < 2 || prepared > 0 {
			return fmt.Errorf("%q are booked, and %d prepared", booked, prepared)
		}
		return nil
	})
	require.Equal(t, []string{"alice bob 30", "bob alice 5"}, n.sortedBodies("booked"))
	require.Equal(t, []int{75, 125}, db.numbers("SELECT balance FROM accounts ORDER BY name"))
	require.Empty(t, api.branches(n))
}
