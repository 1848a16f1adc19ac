package client

import (
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/client/internal/receipt"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// lease is what a Receiver knows of a message that it has, and tells the server about it: its receipt (POP_CK).
type lease struct {
	from *source
	done func(error) // tells the observers what became of it

	// The following are guarded by the receiver's mu.
	receipt.Receipt
	got     time.Time     // when it came
	until   time.Time     // when somebody else may get it, or a little later
	held    int           // calls that are about it: it is not renewed meanwhile
	renewal chan struct{} // closed when the renewal that is under way is over, or nil
}

// read takes what the answer to a pop says.
func (s *source) read(k *cluster.Link, cmd *protocol.Command) ([]*Delivery, error) {
	switch cmd.Code {
	case protocol.RespSuccess:
	case protocol.RespPollingTimeout:
		return nil, nil
	default:
		return nil, serverError(protocol.ReqPopMessage, k.Addr, cmd)
	}
	var h protocol.PopMessageResponse
	if err := h.Decode(&cmd.Ext); err != nil {
		return nil, fmt.Errorf("read answer of %s: %w", k.Addr, err)
	}
	body := slices.Clone(cmd.Body) // the answer's memory is used again
	count, err := group.CountRecords(body)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	got, ds, leases := make([]*Delivery, 0, count), make([]Delivery, count), make([]lease, count)
	for i := range count {
		var rec message.Record
		n, err := rec.Parse(body)
		if err != nil {
			return nil, fmt.Errorf("read message %d of an answer: %w", i, err)
		}
		body = body[n:]
		d, l := &ds[i], &leases[i]
		l.from, l.Source, l.got, l.until = s, &s.names, now, now.Add(s.r.m.o.invisible)
		d.lease = l
		d.fill(&rec)
		d.Topic, d.Broker = s.r.m.c.o.ns.Unwrap(s.sub.Topic), s.Name
		if err := l.Read(&h, &rec, &leases[max(i-1, 0)].Receipt); err != nil {
			return nil, fmt.Errorf("read receipt of message %s from %s: %w", d.ID(), k.Addr, err)
		}
		if s.r.m.o.ordered {
			d.Attempt = l.Attempt(h.OrderCountInfo)
		} else if !l.IsRetry() && message.IsDLQTopic(s.sub.Topic) {
			d.Attempt = 1 // the others were those of the group that gave it up
		}
		if !group.Wanted(s.sub, d.props) {
			_ = k.Oneway(s.r.m.c.links.Request(protocol.ReqAckMessage, l.Ack(), nil)) // else it comes again, and is left out again
			continue
		}
		got = append(got, d)
	}
	return got, nil
}
