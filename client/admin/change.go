package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// allShards adds to a header that the request is for all shards of a MetaQ cluster.
type allShards struct{ header }

func (h allShards) Encode(e *protocol.Ext) {
	h.header.Encode(e)
	e.Set(protocol.FieldShard, protocol.AllShards)
}

// change sends a request to some brokers. If whole is set, the shards of a MetaQ cluster get it once, as one change for all of them.
func (c *Client) change(ctx context.Context, what string, brokers []Broker, whole bool, code int32, h header, body []byte) error {
	clusterDone := false
	for _, b := range brokers {
		own := h
		if _, shard := c.locate(b.Addr); shard && whole {
			if clusterDone {
				continue
			}
			own, clusterDone = allShards{h}, true
		}
		answer, err := c.call(ctx, b.Addr, code, own, body)
		if err != nil {
			return fmt.Errorf("%s on %s: %w", what, b.Name, err)
		}
		c.reportNotice(answer)
	}
	return nil
}

// reportNotice passes the notice in a response to Options.Note.
func (c *Client) reportNotice(answer *protocol.Command) {
	if note, ok := answer.Ext.Get(protocol.FieldRemark); ok && c.o.Note != nil {
		c.o.Note(string(note))
	}
}

// Shards lists those of the brokers that are shards of a MetaQ cluster. It is empty for a single server and for Apache RocketMQ.
func (c *Client) Shards(ctx context.Context) ([]Broker, error) {
	brokers, err := c.Brokers(ctx)
	return slices.DeleteFunc(slices.Clone(brokers), func(b Broker) bool { _, shard := c.locate(b.Addr); return !shard }), err
}
