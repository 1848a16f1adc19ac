package classic

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

var remoteClient = netip.MustParseAddrPort("192.0.2.7:4711")

// forwarded opens a follower's stream to the leader for remoteClient, and returns a function that makes a request and returns the answer's remark.
func (c *trio) forwarded(id *broker.Identity) func(code int32) string {
	leader := c.leader()
	conn, err := c.streams(c.follower())(c.t.Context(), leader.id)
	require.NoError(c.t, err)
	c.t.Cleanup(func() { conn.Close() })
	greet(c.t, conn, greeting{Term: leader.b.Leader().Term, Remote: remoteClient, Local: c.follower().addr, Identity: id})
	return func(code int32) string {
		_, err := conn.Write((&protocol.Command{Code: code}).Append(nil))
		require.NoError(c.t, err)
		return readCommand(c.t, conn).Remark
	}
}

func TestEveryRequestCodeIsAdmittedByItsRule(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		leader := c.leader()
		require.NoError(t, leader.b.Records.Write(t.Context(), records.Table[admission.Policy](admission.Policies).Put("access", admission.Policy{Secured: true})))
		require.Subset(t, slices.Collect(maps.Keys(leader.door.table)), leader.door.opts.NameServer.Codes())
		for _, id := range []*broker.Identity{nil, {Protocol: admission.Classic, Addr: remoteClient}} {
			ask := c.forwarded(id)
			for code, h := range leader.door.table {
				name, remark := protocol.ReqName(code), ask(code)
				require.NotZero(t, h.rule.Action, name)
				require.Equal(t, h.rule.Action.Administrative(), strings.Contains(remark, "only from loopback, not from 192.0.2.7"), "%s: %s", name, remark)
			}
		}
		require.Contains(t, c.forwarded(nil)(protocol.ReqGetTimerMetrics), "not supported", "a code without a handler")
	})
}

func TestTheLeaderAdmitsByTheForwardedIdentity(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		ask := c.forwarded(&broker.Identity{Protocol: admission.Classic, User: "ada", Role: admission.Viewer, Token: "t", Addr: remoteClient})
		require.Equal(t, "this needs the role operator, and the token of ada has the role viewer", ask(protocol.ReqDeleteTopicInBroker))
		require.Empty(t, ask(protocol.ReqGetAllTopicConfig))
	})
}
