package classic

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

func TestARetryNamesItsMemberAlthoughTheConnectionHasLeftTheGroup(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		leader := c.leader()
		r := c.raw(leader)
		r.ok(protocol.ReqUpdateAndCreateSubscriptiongroup, `{"groupName":"G","attributes":{"+broadcast.retry":"member"}}`)
		r.ok(protocol.ReqHeartBeat, `{"clientID":"one","consumerDataSet":[{"groupName":"G","consumeType":"CONSUME_PASSIVELY","messageModel":"BROADCASTING"}]}`)
		position := positionsOf(t, r.succeeds(r.later(sendOf("T", "again"))))[0]

		leader.b.Registry.Changing.Lock() // the request waits for it
		answer := r.later(command(protocol.ReqConsumerSendMsgBack, "", "group", "G", "offset", fmt.Sprint(position), "delayLevel", "1"))
		r.ok(protocol.ReqUnregisterClient, "", "clientID", "one", "consumerGroup", "G")
		leader.b.Registry.Changing.Unlock()
		r.succeeds(answer)

		c.until("the retry", func() bool { return len(c.records("%RETRY%G")) > 0 })
		member, _ := message.Property(c.records("%RETRY%G")[0].Properties, clients.PropertyMember)
		require.Equal(t, "one", string(member))
	})
}
