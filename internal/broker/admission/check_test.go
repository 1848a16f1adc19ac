package admission

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/record"
)

var (
	remote  = netip.MustParseAddrPort("192.0.2.7:1")
	secured = &State{Policy: Policy{Secured: true}, AdminNetworks: []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}}
)

// leastRole is the lowest role with which an identity passes.
func leastRole(id Identity, action Action, on Resource) Role {
	for _, id.Role = range Roles {
		if Check(secured, &id, action, on) == nil {
			return id.Role
		}
	}
	return ""
}

func TestEveryActionHasARow(t *testing.T) {
	stranger := &Identity{Protocol: HTTP, Addr: remote}
	require.Len(t, requirements, int(BackUp)+1)
	for action := Public; action <= BackUp; action++ {
		require.NotEmpty(t, leastRole(*stranger, action, Topic.Any()), action)
		err := Check(secured, stranger, action, Topic.Any())
		if action != Public && action != Route && action != Use && action != Define {
			require.Equal(t, refusal.Unauthenticated, refusal.Of(err).Reason, action)
		}
	}
	require.Error(t, Check(new(State), &Identity{Protocol: Classic}, 0, Topic.Any()), "a forgotten action admits nobody")
}

func TestTheLeastRoleDependsOnOwnerAndToken(t *testing.T) {
	anonymous, session, token := Identity{Protocol: HTTP}, Identity{Protocol: HTTP, User: "ada"}, Identity{Protocol: HTTP, User: "ada", Token: "t"}
	own, other := User.Any().OwnedBy("ada"), User.Any().OwnedBy("bob")
	for i, c := range []struct {
		id     Identity
		action Action
		on     Resource
		want   Role
	}{
		{anonymous, Send, Topic.Any(), Viewer},
		{session, Send, Topic.Any(), Developer},
		{anonymous, Create, Topic.Any(), Developer},
		{anonymous, HandleAlarm, Alarm.Any(), Operator},
		{token, HandleAlarm, own, Developer},
		{session, HandleAlarm, other, Operator},
		{session, Delete, own, Operator},
		{session, ChangeAccount, own, Viewer},
		{token, ChangeAccount, own, Developer},
		{session, ChangeAccount, other, Administrator},
		{session, CreateToken, Token.Named("operator"), Operator},
	} {
		require.Equal(t, c.want, leastRole(c.id, c.action, c.on), "case %d", i)
	}
}

func TestAdministrationWithoutALoginIsAdmittedByAddress(t *testing.T) {
	for from, allowed := range map[netip.AddrPort]bool{
		netip.MustParseAddrPort("127.0.0.1:1"): true, netip.MustParseAddrPort("[::ffff:198.51.100.9]:1"): true, remote: false, {}: false,
	} {
		for _, protocol := range []string{Classic, Monitoring} {
			id := &Identity{Protocol: protocol, Addr: from}
			require.Equal(t, allowed, Check(secured, id, View, Topic.Any()) == nil, "%s from %s", protocol, from)
			require.NoError(t, Check(new(State), id, Delete, Topic.Any()), "there are no users")
			require.NoError(t, Check(secured, id, Send, Topic.Any()))
		}
	}
}

func TestOnlyAnExplicitIdentityIsTheServer(t *testing.T) {
	required := &State{Authentication: config.AuthenticationRequired, Records: record.New(), Denials: new(Denials)}
	require.NoError(t, Check(required, new(ServerIdentity()), Send, Topic.Any()))
	require.Error(t, Check(required, &Identity{Protocol: Server, Addr: remote}, Send, Topic.Any()))
	for _, s := range []*State{new(State), required} {
		for _, id := range []Identity{{}, {Protocol: "other"}, {Protocol: "other", Addr: remote, Role: Administrator}} {
			require.ErrorContains(t, Check(s, &id, Send, Topic.Any()), "does not know the protocol", "%+v", id)
		}
	}
}

// allowedChecks pass, each by another branch.
func allowedChecks() map[string]func() error {
	orders, listed := Topic.Named("orders"), netip.MustParseAddrPort("198.51.100.9:1")
	check := func(id Identity, action Action) func() error {
		return func() error { return Check(secured, &id, action, orders) }
	}
	return map[string]func() error{
		"classic-send":   check(Identity{Protocol: Classic, Addr: remote}, Send),
		"classic-delete": check(Identity{Protocol: Classic, Addr: listed}, Delete),
		"http-send":      check(Identity{Protocol: HTTP, Addr: remote, User: "ada", Role: Developer}, Send),
	}
}

func TestAllowingDoesNotAllocate(t *testing.T) {
	for name, check := range allowedChecks() {
		require.NoError(t, check(), name)
		require.Zero(t, testing.AllocsPerRun(10, func() { _ = check() }), name)
	}
}

func BenchmarkCheck(b *testing.B) {
	for name, check := range allowedChecks() {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := check(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
