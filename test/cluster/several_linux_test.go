package cluster_test

import (
	"context"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
)

// TestClassicClientsUseTwoClustersAsOne has each cluster register with the nodes of the other. The Go client asks one for routes, and the Java client the other.
func TestClassicClientsUseTwoClustersAsOne(t *testing.T) {
	t.Parallel()
	east, west := newGroup(t), newGroup(t)
	flags := func(name string, other group) []string {
		return []string{"--cluster=" + name, "--shard=" + name + "-a", "--nameservers=" + other.addresses()}
	}
	east.form(1, flags("east", west)...)
	west.form(1, flags("west", east)...)
	awaitRegistration := func() {
		for _, n := range slices.Concat(east, west) {
			n.lead() // each node has its own registrations, but a follower answers with the leader's
			n.admin(func(ctx context.Context, a *admin.Client) error {
				brokers, err := a.Brokers(ctx)
				return errorUnless(err == nil && len(brokers) == 2, "a cluster has not registered")
			})
		}
	}
	awaitRegistration()

	l := startLoad(east)
	l.keysMove = true
	l.addJava(west, false)
	for name, g := range map[string][2]group{"east": {east, west}, "west": {west, east}} {
		leader := g[0].awaitWhole()
		leader.kill()
		l.awaitProgress()
		leader.start(append(flags(name, g[1]), g[0].join())...)
		g[0].awaitWhole()
	}
	awaitRegistration() // the routes of a restarted node lack the other cluster until its next registration
	l.check(slices.Concat(east, west))
	for _, sender := range []string{goPlain, javaPlain} {
		shards := map[string]bool{}
		for _, a := range l.acks()[sender] {
			shards[a.shard] = true
		}
		if len(shards) > 0 { // the Java client may be left out
			require.ElementsMatch(t, []string{"east-a", "west-a"}, slices.Collect(maps.Keys(shards)), sender)
		}
	}
}
