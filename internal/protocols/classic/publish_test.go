package classic_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Apache has no such request, so there is no recording. The numbers and names here are those that released clients send.
func TestPublishCarriesAMessageAndItsCopies(t *testing.T) {
	const publish = 30011
	route := func(_ context.Context, _ *broker.Caller, exchange string, message []byte) ([]byte, error) {
		if exchange != "events" {
			return nil, refusal.New(refusal.NoPermission, "exchange %s is another team's", exchange)
		}
		return append([]byte("copies of "), message...), nil
	}
	everyWay(t, rigOptions{publish: route}, func(t *testing.T, _ *rig, c *client) {
		require.Equal(t, `copies of {"body":"x"}`, string(c.ok(publish, ext{"exchange": "events"}, []byte(`{"body":"x"}`)).Body))

		a := c.call(publish, ext{"exchange": "other"}, nil)
		require.EqualValues(t, protocol.RespNoPermission, a.Code)
		require.Contains(t, a.Remark, "another team's")

		a = c.call(publish, nil, nil)
		require.NotEqualValues(t, protocol.RespSuccess, a.Code)
		require.Contains(t, a.Remark, "exchange")
		require.NotContains(t, a.Remark, "another team's", "a header without an exchange is not routed")
	})
}

func TestPublishIsNotSupportedWithoutRouting(t *testing.T) {
	a := start(t, rigOptions{}).client(t).call(protocol.ReqPublish, ext{"exchange": "events"}, nil)
	require.EqualValues(t, protocol.RespRequestCodeNotSupported, a.Code)
}
