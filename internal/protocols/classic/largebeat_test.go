package classic

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

func TestALargeHeartbeatHoldsOnlyItsOwnConnection(t *testing.T) {
	var list []string
	for i := range 3000 {
		list = append(list, fmt.Sprintf(`{"topic":"T%d","subString":"*","expressionType":"TAG","subVersion":1}`, i))
	}
	body := `{"clientID":"a","consumerDataSet":[{"groupName":"G","consumeType":"CONSUME_PASSIVELY","messageModel":"CLUSTERING",` +
		`"subscriptionDataSet":[` + strings.Join(list, ",") + `]}]}`
	require.Greater(t, len(body), largeBeatBytes)
	withTrio(t, func(t *testing.T, c *trio) {
		for _, n := range []*testNode{c.leader(), c.follower()} {
			r, other := c.raw(n), c.raw(n)
			n.door.parsing <- struct{}{} // the parser is busy
			beat := r.later(command(protocol.ReqHeartBeat, body))
			members := r.later(command(protocol.ReqGetConsumerListByGroup, "", "consumerGroup", "G"))
			other.succeeds(other.later(sendOf("T", "x")))
			require.Empty(t, members, "requests behind the heartbeat wait")
			<-n.door.parsing
			r.succeeds(beat)
			require.Contains(t, string(r.succeeds(members).Body), `"a"`)
			require.NotZero(t, (<-r.later(command(protocol.ReqHeartBeat, body[:len(body)-9]))).Code)

			c.moveTo(c.follower())
			require.Equal(t, []string{"a"}, c.members())
			require.NotNil(t, c.leader().b.Clients.SubscriptionOf("G", "T2999"))
			r.Close()
			require.Empty(t, c.members())
		}
	})
}
