package classic

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

func (c *trio) requireAuthentication() {
	for _, n := range c.nodes {
		conf := *n.b.Config()
		conf.Authentication = config.AuthenticationRequired
		n.b.Configure(conf)
	}
}

// secure requires authentication, and gives shop all rights and a key for each secret.
func (c *trio) secure(secrets ...string) {
	p := admission.Principal{Role: admission.Service, Rules: []admission.Rule{{Resource: "*", Actions: []string{"All"}, Decision: admission.Allow}}}
	for _, secret := range secrets {
		key := protocol.NewSigningKey(secret)
		p.Keys = append(p.Keys, admission.Key{ID: secret, Signing: key[:]})
	}
	c.requireAuthentication()
	require.NoError(c.t, c.leader().b.Records.Write(c.t.Context(), records.Table[admission.Principal](admission.Principals).Put("shop", p)))
	for _, n := range c.nodes {
		c.until("the keys have arrived", func() bool { _, key := n.b.KeyWith("shop", secrets[len(secrets)-1]); return key != "" })
	}
}

func signed(secret string, cmd *protocol.Command) *protocol.Command {
	(&protocol.Credentials{AccessKey: "shop", SecretKey: secret}).Sign(cmd)
	return cmd
}

func TestASignedMemberSurvivesChangesOfLeaderUntilItsKeyIsRevoked(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		c.requireAuthentication()
		require.EqualValues(t, protocol.RespServiceNotAvailable, (<-c.raw(c.follower()).later(signed("old", sendOf("T", "x")))).Code, "no users yet")
		c.secure("old", "new")
		entry := c.follower()
		r := c.raw(entry)
		beat := `{"clientID":"me","consumerDataSet":[{"groupName":"G","consumeType":"CONSUME_PASSIVELY","messageModel":"CLUSTERING",` +
			`"subscriptionDataSet":[{"topic":"T","subString":"*","expressionType":"TAG","subVersion":1}]}]}`
		r.succeeds(r.later(signed("old", command(protocol.ReqHeartBeat, beat))))
		poll := r.later(signed("old", longPoll()))
		for _, next := range []*testNode{entry, c.nodes[entry.id%3]} { // the heartbeat is replayed to this node, then to another
			c.moveTo(next)
			c.until("the member is back", func() bool { return next.b.Clients.Size("G") == 1 })
			require.Equal(t, "shop", next.b.Clients.Members("G")[0].Client.Identity().User)
		}
		r.succeeds(r.later(signed("new", sendOf("T", "x"))))
		r.succeeds(poll)

		c.secure("new", "newer")
		require.EqualValues(t, protocol.RespNoPermission, (<-r.later(signed("old", sendOf("T", "x")))).Code)
		c.moveTo(entry)
		r.succeeds(r.later(signed("new", sendOf("T", "x"))))
		require.Zero(t, entry.b.Clients.Size("G"), "the last heartbeat has the revoked key")
	})
}

func TestGuessingIsSlowAndLocksNobodyOut(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		c.secure("right")
		ask := func(r *rawClient, secret string) (took time.Duration, code int32) {
			began := time.Now()
			a := <-r.later(signed(secret, command(protocol.ReqGetMaxOffset, "", "topic", "T", "queueId", "0")))
			return time.Since(began), a.Code
		}
		entry := c.follower()
		member, guesser := c.raw(entry), c.raw(entry)
		ask(member, "right")
		for range 2 * admission.FailureBurst {
			_, code := ask(guesser, "wrong")
			require.EqualValues(t, protocol.RespNoPermission, code)
		}
		began := time.Now()
		for range 100 {
			ask(guesser, "wrong")
		}
		require.GreaterOrEqual(t, time.Since(began), 90*admission.FailurePeriod)
		took, code := ask(member, "right")
		require.Zero(t, took)
		require.Zero(t, code)
		took, code = ask(c.raw(entry), "right")
		require.LessOrEqual(t, took, admission.GuessDelay)
		require.Zero(t, code)
	})
}
