package admission

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnExchangeHasItsOwnRules(t *testing.T) {
	s := stateWith(t, "custom allow pub Exchange:shop.*", "custom deny pub Exchange:shop.pay", "custom allow sub Exchange:events", "custom allow all Topic:orders", "topic/own")
	for name, want := range map[string]bool{"shop.orders": true, "shop.pay": false, "events": false, "orders": false, "own": false} {
		require.Equal(t, want, Check(s, shop, Send, Exchange.Named(name)) == nil, name)
		v, err := Explain(s, Question{User: "shop", Action: "pub", Exchange: name})
		require.NoError(t, err)
		require.Equal(t, want, v.Allowed, name)
	}
	require.NoError(t, Check(s, shop, Bind, Exchange.Named("events")))
	require.Error(t, Check(s, shop, Bind, Exchange.Named("shop.orders")))
	require.Error(t, Check(s, shop, Bind, Topic.Named("events")))
	require.Error(t, Check(s, shop, Delete, Exchange.Named("events")))

	_, err := Explain(s, Question{User: "shop", Action: "pub", Exchange: "events", Topic: "orders"})
	require.ErrorContains(t, err, "ask about")
}

func TestABindingIsJudgedByTheAddressOfItsCreator(t *testing.T) {
	s := stateWith(t, "custom allow pub Topic:t 192.0.2.0/24")
	near, far := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("198.51.100.7")
	check := func(creator, publisher netip.Addr) error {
		return Check(s, &Identity{Protocol: Binding, User: "shop", From: creator, Addr: netip.AddrPortFrom(publisher, 1)}, Send, Topic.Named("t"))
	}
	for _, s.Caches = range []bool{false, true} {
		require.NoError(t, check(near, far))
		require.Error(t, check(far, far))
		require.Error(t, check(far, near))
	}
}
