package access

import (
	"fmt"
	"net/netip"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

func TestGuessingKeysIsLimitedWithoutLockingOutTheirUser(t *testing.T) {
	valid, wrong := map[string]bool{"first": true, "second": true}, refusal.New(refusal.Unauthenticated, "wrong")
	g := KeyGuard{Check: func(_ *broker.Caller, user, secret string) error {
		if user != "shop" || !valid[secret] {
			return wrong
		}
		return nil
	}}
	try := func(from, user, secret string) error {
		return g.Authenticate(&broker.Caller{Identity: broker.Identity{Protocol: admission.HTTP, Addr: netip.MustParseAddrPort(from + ":1")}}, user, secret)
	}
	for range 100 {
		require.Equal(t, wrong, try("192.0.2.1", "shop", "outdated"), "one secret is one guess")
	}
	var parallel sync.WaitGroup
	var errs [64]error
	for i := range errs {
		parallel.Go(func() { errs[i] = try("192.0.2.1", "Shop", "first") })
	}
	parallel.Wait()
	require.Zero(t, errs)

	for _, user := range []string{"shop", "nobody"} { // the answers do not tell which exists
		for i := range 5 {
			require.Equal(t, wrong, try("192.0.2.2", user, fmt.Sprint(i)))
		}
		require.Equal(t, errTooManyKeys, try("192.0.2.2", user, "first"), "a sixth guess is not checked")
	}
	for i := range 100 {
		require.Error(t, try("192.0.2.1", fmt.Sprint("user", i), "x"))
	}
	require.Equal(t, errTooManyKeys, try("192.0.2.1", "another", "x"))
	require.NoError(t, try("192.0.2.1", "shop", "first"), "it has worked from there")
	require.NoError(t, try("192.0.2.3", "shop", "second"))

	delete(valid, "first")
	require.Equal(t, wrong, try("192.0.2.1", "shop", "first"), "a remembered secret is still checked")
}
