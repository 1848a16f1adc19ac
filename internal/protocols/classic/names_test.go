package classic_test

import (
	"context"
	"testing"

	"github.com/metaqio/metaq/internal/broker"
	staterecords "github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/protocols/classic"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// writingNameServer answers a route request after a write has been applied, which needs the state lock exclusively.
type writingNameServer struct{ broker *broker.Broker }

func (writingNameServer) Codes() []int32           { return []int32{protocol.ReqGetRouteinfoByTopic} }
func (writingNameServer) Blocks(int32) bool        { return false }
func (writingNameServer) Closed(*remoting.Session) {}

func (n writingNameServer) Serve(_ *remoting.Session, c *protocol.Command) *protocol.Command {
	ctx, cancel := context.WithTimeout(context.Background(), patience/2)
	defer cancel()
	if err := n.broker.Records.Write(ctx, staterecords.Table[int]("test").Put("key", 1)); err != nil {
		return c.Reply(protocol.RespSystemError, err.Error())
	}
	return c.Reply(protocol.RespSuccess, "")
}

// The real name server takes the state lock for some routes. A second read lock behind a waiting writer would stop the node for good.
func TestTheNameServerIsCalledWithoutTheStateLock(t *testing.T) {
	names := func(b *broker.Broker) classic.NameServer { return writingNameServer{b} }
	everyWay(t, rigOptions{names: names}, func(_ *testing.T, _ *rig, c *client) {
		c.ok(protocol.ReqGetRouteinfoByTopic, ext{"topic": "%RETRY%G"}, nil)
	})
}
