package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// allShardsHeader wraps a header, and marks the request as applying to all shards of a MetaQ cluster.
type allShardsHeader struct{ requestHeader }

func (h allShardsHeader) Encode(e *protocol.Ext) {
	h.requestHeader.Encode(e)
	e.Set(protocol.FieldShard, protocol.AllShards)
}

// sendChangeToBrokers sends a modifying request to each of the brokers. If allShards is set, only one shard of a MetaQ cluster gets the
// request, with a header field that applies the change to all shards. what describes the change in errors.
func (c *Client) sendChangeToBrokers(ctx context.Context, what string, brokers []Broker, allShards bool, code int32, h requestHeader, body []byte) error {
	clusterDone := false
	for _, b := range brokers {
		brokerHeader := h
		if _, shard := c.currentAddr(b.Addr); shard && allShards {
			if clusterDone {
				continue
			}
			brokerHeader, clusterDone = allShardsHeader{h}, true
		}
		answer, err := c.call(ctx, b.Addr, code, brokerHeader, body)
		if err != nil {
			return fmt.Errorf("%s on %s: %w", what, b.Name, err)
		}
		c.reportResponseRemark(answer)
	}
	return nil
}

// reportResponseRemark passes the informational text of a successful response, if there is any, to the callback Options.Note.
func (c *Client) reportResponseRemark(answer *protocol.Command) {
	if note, ok := answer.Ext.Get(protocol.FieldRemark); ok && c.o.Note != nil {
		c.o.Note(string(note))
	}
}

// Shards lists the brokers that are shards of a MetaQ cluster. The list is empty for a single server and for Apache RocketMQ.
func (c *Client) Shards(ctx context.Context) ([]Broker, error) {
	brokers, err := c.Brokers(ctx)
	return slices.DeleteFunc(slices.Clone(brokers), func(b Broker) bool { _, shard := c.currentAddr(b.Addr); return !shard }), err
}
