package pop

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/client/internal/receipt"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// Lease is a Receiver's state for one popped message, including its receipt (POP_CK).
type Lease struct {
	Record  message.Record
	Attempt int         // 1 for the first delivery
	Done    func(error) // tells the observers what became of it; set before Track

	from *source

	// The following are guarded by the receiver's mu.
	receipt     receipt.Receipt
	ended       bool
	failed      bool          // it has ended without an acknowledgement
	got         time.Time     // when it came
	until       time.Time     // when somebody else may get it, or a little later
	suspensions int           // calls that are about it: it is not renewed meanwhile
	renewal     chan struct{} // closed when the renewal that is under way is over, or nil
}

// Topic is the subscribed topic, as the servers know it. The record may be from its retry topic.
func (l *Lease) Topic() string { return l.from.sub.Topic }

// Broker is the name of the broker that has the message.
func (l *Lease) Broker() string { return l.from.Name }

func (l *Lease) id() string {
	id, _ := message.Property(l.Record.Properties, message.PropertyUniqueKey)
	return string(id)
}

// read parses the response to a pop.
func (s *source) read(k *cluster.Link, cmd *protocol.Command) ([]*Lease, error) {
	switch cmd.Code {
	case protocol.RespSuccess:
	case protocol.RespPollingTimeout:
		return nil, nil
	default:
		return nil, s.r.m.Links.Refusal(protocol.ReqPopMessage, k.Addr, cmd)
	}
	var h protocol.PopMessageResponse
	if err := h.Decode(&cmd.Ext); err != nil {
		return nil, fmt.Errorf("read answer of %s: %w", k.Addr, err)
	}
	body := cmd.Body
	if cmd.Given == nil {
		body = slices.Clone(body)
	}
	count, err := group.CountRecords(body)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	got, leases := make([]*Lease, 0, count), make([]Lease, count)
	for i := range leases {
		l := &leases[i]
		n, err := l.Record.Parse(body)
		if err != nil {
			return nil, fmt.Errorf("read message %d of an answer: %w", i, err)
		}
		body = body[n:]
		l.from, l.receipt.Source, l.got, l.until = s, &s.names, now, now.Add(s.r.o.Invisible)
		if err := l.receipt.Read(&h, &l.Record, &leases[max(i-1, 0)].receipt); err != nil {
			return nil, fmt.Errorf("read receipt of message %s from %s: %w", l.id(), k.Addr, err)
		}
		switch {
		case s.r.o.Ordered:
			l.Attempt = l.receipt.Attempt(h.OrderCountInfo)
		case !l.receipt.IsRetry() && message.IsDLQTopic(s.sub.Topic):
			l.Attempt = 1 // the others were those of the group that gave it up
		default:
			l.Attempt = int(l.Record.ReconsumeTimes) + 1
		}
		if !group.Wanted(s.sub, l.Record.Properties) {
			_ = k.Oneway(s.r.m.Links.Request(protocol.ReqAckMessage, l.receipt.Ack(), nil)) // else it comes again, and is left out again
			continue
		}
		got = append(got, l)
	}
	return got, nil
}

func (l *Lease) sameQueue(other *Lease) bool {
	return l.Record.QueueID == other.Record.QueueID && bytes.Equal(l.Record.Topic, other.Record.Topic)
}
