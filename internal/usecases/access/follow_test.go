package access

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/cluster/health"
)

// importAt begins an import of a shard anew, in a phase.
func (r *rig) importAt(shard string, phase importing.Phase) {
	r.pass(time.Second)
	require.NoError(r.t, r.records.Write(r.t.Context(), importing.Imports.Put(shard, importing.Import{Phase: phase, Begun: r.records.Now()})))
}

// sourceHas has the users follow a broker that has those and root, and returns the notes.
func (r *rig) sourceHas(shard string, users ...SourceUser) string {
	r.t.Helper()
	in := SourceUsers{Users: users, All: []string{"root"}}
	for _, u := range users {
		in.All = append(in.All, u.Name)
	}
	notes, err := r.Follow(r.t.Context(), r.root, shard, in)
	require.NoError(r.t, err)
	return fmt.Sprint(notes)
}

func publisher(name, secret string, topics ...string) SourceUser {
	u := SourceUser{Name: name, Secret: secret}
	for _, topic := range topics {
		u.Rules = append(u.Rules, Rule{Resource: "Topic:" + topic, Actions: []string{"Pub"}})
	}
	return u
}

func TestUsersFollowTheirSource(t *testing.T) {
	r := newRig(t)
	r.refused(refusal.NotFound)(r.Follow(t.Context(), r.root, "a", SourceUsers{}))
	shop := publisher("Shop", "first", "orders", "salaries")
	notes, err := r.Follow(t.Context(), r.root, "a", SourceUsers{Users: []SourceUser{shop, publisher("a b", "x"), publisher("mute", "")}, DryRun: true})
	require.NoError(t, err)
	require.Len(t, notes, 2)
	require.Empty(t, r.copyOf("shop").Name)

	r.importAt("a", importing.Following)
	require.Equal(t, "[]", r.sourceHas("a", shop, publisher("gone", "x")))
	require.Len(t, r.copyOf("shop").rules, 2)

	shop = publisher("Shop", "second", "orders")
	require.Equal(t, "[{Shop has changed on the source, and so in MetaQ} {gone is deleted on the source, and so in MetaQ}]", r.sourceHas("a", shop))
	a := r.copyOf("shop")
	require.Equal(t, []int{1, 1, 0}, []int{len(a.rules), len(a.keys), a.keyWith("second")})
	require.Empty(t, r.copyOf("gone").Name)

	for _, shop.Disabled = range []bool{true, false} {
		r.sourceHas("a", shop)
		require.Equal(t, shop.Disabled, r.copyOf("shop").Disabled)
	}
	unfit := shop
	unfit.Rules = []Rule{{Resource: "Planet:mars", Actions: []string{"Pub"}}}
	require.Contains(t, r.sourceHas("a", unfit), "is disabled, because its change on the source cannot be copied")
	require.True(t, r.copyOf("shop").Disabled)
	r.sourceHas("a", shop)
	require.False(t, r.copyOf("shop").Disabled)

	r.importAt("a", importing.Following) // after an abandon
	require.Contains(t, r.sourceHas("a"), "shop is deleted")
	require.Zero(t, origins.Len(r.records))
}

func TestAnImportLeavesOtherUsersAlone(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	r.importAt("a", importing.Following)
	require.NoError(t, r.PutAccount(ctx, r.root, AccountChange{Name: "own", Create: true, Secret: phrase}))
	require.Equal(t, "[]", r.sourceHas("a", publisher("own", phrase)))
	require.Contains(t, r.sourceHas("a", publisher("own", phrase, "orders")), "own is not copied: MetaQ has another user of that name")
	require.Contains(t, r.sourceHas("a", publisher("ada", phrase)), "ada is not copied")
	require.Equal(t, "[]", r.sourceHas("a", publisher("shop", phrase)))
	require.Equal(t, "own", r.copyOf("own").Name)
	require.Empty(t, r.copyOf("own").rules)
	require.Equal(t, broker.Developer, r.copyOf("ada").Role)

	require.NoError(t, r.RemoveUser(ctx, r.root, "shop"))
	r.sourceHas("a", publisher("shop", phrase))
	require.Empty(t, r.copyOf("shop").Name, "a user who is removed here does not come back")
	r.pass(time.Second)
	require.NoError(t, r.PutAccount(ctx, r.root, AccountChange{Name: "shop", Create: true, Secret: phrase}))
	require.Contains(t, r.sourceHas("a", publisher("shop", "other")), "shop is not copied")
	require.Equal(t, "[]", r.sourceHas("a"))
	require.Zero(t, r.copyOf("shop").keyWith(phrase), "it has only the name of the imported one")
}

func TestUsersOfSeveralBrokers(t *testing.T) {
	r := newRig(t)
	r.importAt("a", importing.Following)
	r.importAt("b", importing.Following)
	shop, billing, audit := publisher("shop", phrase), publisher("billing", phrase), publisher("audit", phrase)
	r.sourceHas("a", shop, billing, audit)
	require.Contains(t, r.sourceHas("b", publisher("shop", "other")), "it differs from the user of a")
	require.Equal(t, "[]", r.sourceHas("b", shop, billing))

	require.Contains(t, r.sourceHas("a", shop, audit), "billing is deleted on this broker, and stays in MetaQ while it is on b")
	require.Contains(t, r.sourceHas("b", publisher("shop", "rotated")), "billing is deleted on the source, and so in MetaQ")
	r.sourceHas("a", shop, audit)
	require.Zero(t, r.copyOf("shop").keyWith("rotated"), "a broker that has no news undoes nothing")

	r.importAt("a", importing.Sweeping)
	require.Contains(t, r.sourceHas("b"), "shop is deleted on the source, and so in MetaQ")
	require.Equal(t, "[]", r.sourceHas("a", billing))
	require.Equal(t, "audit", r.copyOf("audit").Name)
	require.Empty(t, r.copyOf("billing").Name)
	require.Zero(t, origins.Len(r.records))
}

func TestUsersOfARestoredCopyFollowOnlyAfterTheRelease(t *testing.T) {
	r := newRig(t)
	r.importAt("a", importing.Following)
	state, _ := importing.Imports.Get(r.records, "a")
	restore := health.Restore{Imports: []health.HeldImport{{Shard: "a", Begun: state.Value.Begun}}}
	require.NoError(t, r.records.Write(t.Context(), backups.Restores.Put(backups.Key, restore)))
	shop := publisher("shop", "first", "orders")
	r.refused(refusal.IllegalOperation)(r.Follow(t.Context(), r.root, "a", SourceUsers{Users: []SourceUser{shop}}))
	require.Empty(t, r.copyOf("shop").Name)

	restore.Released = r.records.Now()
	require.NoError(t, r.records.Write(t.Context(), backups.Restores.Put(backups.Key, restore)))
	r.sourceHas("a", shop)
	require.NotEmpty(t, r.copyOf("shop").Name)
}
