package bench

import (
	"bytes"
	"encoding/base64"
	"strconv"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

const (
	popTime = 60_000 // how long the server hides popped messages, in ms
	maxPop  = 32     // messages that a pop may ask for
)

// popper is the part of a consumer that pops instead of pulling: what an answer gives is acknowledged in one request, which is sent together
// with the next pop.
type popper struct {
	header   protocol.PopMessageRequest
	response protocol.PopMessageResponse
	ack      protocol.Command
	acks     []byte // frames to be sent
	open     int    // acknowledgements in them
	bits     []byte
}

func newPopper(o ConsumeOptions, b Broker) *popper {
	p := &popper{header: protocol.PopMessageRequest{
		ConsumerGroup: []byte(o.Group), Topic: []byte(o.Target.Topic), MaxMsgNums: int32(o.Batch), InvisibleTime: popTime, PollTime: o.Hold.Milliseconds(),
		Exp: []byte("*"), ExpType: []byte("TAG"), Bname: []byte(b.Name),
	}}
	p.ack = protocol.Command{Code: protocol.ReqBatchAckMessage, Language: protocol.LanguageGo, Version: protocol.ServerVersion, Encoding: o.Encoding}
	return p
}

// takePop takes the answer to a pop or to an acknowledgement, and tells how many messages it has.
func (cs *consumer) takePop(c *protocol.Command, now int64) (int64, error) {
	p, at := cs.popper, c.Opaque
	if at >= int32(len(cs.queues)) {
		if c.Code != protocol.RespSuccess {
			cs.refused(c)
		}
		return 0, nil
	}
	if err := p.response.Decode(&c.Ext); err != nil {
		return 0, err
	}
	q := &cs.queues[at]
	n := int64(0)
	switch c.Code {
	case protocol.RespSuccess:
		first := message.QueueOffset(q.offset)
		var err error
		if n, err = cs.messages(int(at), c.Body, now); err != nil {
			return n, err
		}
		cs.found++
		if bytes.HasPrefix(p.response.StartOffsetInfo, []byte("0 ")) { // else they were not acknowledged in time, which the checks tell
			p.acknowledge(cs, at, first, n)
			q.offset += n
		}
	case protocol.RespPollingTimeout:
	case protocol.RespPollingFull:
		cs.busy = append(cs.busy, at)
		return 0, nil
	default:
		cs.refused(c)
		return 0, nil
	}
	if q.to < 0 || q.offset < q.to {
		cs.due = append(cs.due, at)
	}
	return n, nil
}

// acknowledge appends the acknowledgement of n messages from an offset on.
func (p *popper) acknowledge(cs *consumer, at int32, first message.QueueOffset, n int64) {
	p.bits = p.bits[:0]
	for ; n > 0; n -= 8 {
		p.bits = append(p.bits, byte(1<<min(n, 8)-1))
	}
	b := append(p.ack.Body[:0], `{"acks":[{"b":"`...)
	b = append(base64.StdEncoding.AppendEncode(b, p.bits), `","c":"`...)
	b = append(append(b, p.header.ConsumerGroup...), `","it":`...)
	b = append(strconv.AppendInt(b, p.response.InvisibleTime, 10), `,"pt":`...)
	b = append(strconv.AppendInt(b, p.response.PopTime, 10), `,"q":`...)
	b = append(strconv.AppendInt(b, int64(cs.queues[at].id), 10), `,"r":"0","rq":`...)
	b = append(strconv.AppendInt(b, int64(p.response.ReviveQid), 10), `,"so":`...)
	b = append(strconv.AppendInt(b, int64(first), 10), `,"t":"`...)
	b = append(append(b, p.header.Topic...), `"}],"brokerName":"`...)
	p.ack.Body = append(append(b, p.header.Bname...), `"}`...)
	p.ack.Opaque = at + int32(len(cs.queues))
	p.ack.Ext.Reset()
	cs.o.Target.Credentials.Sign(&p.ack)
	p.acks = p.ack.Append(p.acks)
	p.open++
}
