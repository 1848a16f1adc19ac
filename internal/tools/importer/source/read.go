package source

import (
	"context"
	"errors"
	"fmt"

	"github.com/metaqio/metaq/internal/base/minheap"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

const (
	// readGroup exists on every broker, so pulling creates nothing.
	readGroup = "TOOLS_CONSUMER"
	// pullsAtOnce is how many queues are read at a time.
	pullsAtOnce = 16
	// pullMessages is what a pull asks for. A broker gives 32 unless it is configured otherwise.
	pullMessages   = 1024
	pullSubscribes = 4 // sysFlag: the request has its subscription
)

// ErrAborted refuses a MetaQ server as the source of a queue with gaps, which the import would take for expired messages.
var ErrAborted = errors.New("the queue has records of aborted Kafka transactions, which an import cannot copy: move a MetaQ server with `metaq backup`")

// Visitor receives the messages that are read. One goroutine calls its functions, in the order of each queue.
type Visitor struct {
	// Message gets a record, which is valid until it returns, and its bytes.
	Message func(rec *message.Record, raw []byte) error
	// Gap says that the broker no longer has the messages from r.Next up to an offset. It may be nil.
	Gap func(r *Range, to int64) error
}

// byPosition orders ranges by their position in the log.
type byPosition struct{}

func (byPosition) Less(a, b *Range) bool { return a.position < b.position }
func (byPosition) SetIndex(*Range, int)  {}

// pulled is the outcome of one pull. Its memory is used again for the next.
type pulled struct {
	r       *Range
	records []byte
	next    int64 // where the broker says to go on
	err     error
}

// Read reads ranges to their ends. The queue that is furthest back in the log goes next, so the broker reads its disk about once, from old to new.
func (b *Broker) Read(ctx context.Context, ranges []*Range, v Visitor) error {
	var next minheap.Heap[*Range, byPosition]
	for _, r := range ranges {
		if r.Next < r.End {
			next.Push(r)
		}
	}
	results, idle := make(chan *pulled, pullsAtOnce), make([]*pulled, pullsAtOnce)
	for i := range idle {
		idle[i] = new(pulled)
	}
	for len(next) > 0 || len(idle) < pullsAtOnce {
		for ; len(idle) > 0 && len(next) > 0; idle = idle[:len(idle)-1] {
			b.pull(ctx, next.Pop(), idle[len(idle)-1], results)
		}
		var p *pulled
		select {
		case p = <-results:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		before := p.r.Next
		if err := p.visit(v); err != nil {
			return fmt.Errorf("queue %d of topic %s: %w", p.r.ID, p.r.Topic, err)
		}
		switch r := p.r; {
		case r.Next >= r.End:
		case r.Next > before:
			next.Push(r)
		case !r.Sparse:
			return fmt.Errorf("queue %d of topic %s: %s gives no message at offset %d, although the queue ended at %d", r.ID, r.Topic, b.Address, r.Next, r.End)
		}
		idle = append(idle, p)
	}
	return nil
}

// pull starts a pull, which stores its outcome in p and sends it to results without blocking. Pulls that start together share one write.
func (b *Broker) pull(ctx context.Context, r *Range, p *pulled, results chan<- *pulled) {
	conn, err := b.c.conn(ctx, b.Address)
	p.r, p.records, p.err = r, p.records[:0], err
	if err != nil {
		results <- p
		return
	}
	from := r.Next
	conn.Go(b.c.request(protocol.ReqPullMessage, &protocol.PullMessageRequest{
		ConsumerGroup: []byte(readGroup), Topic: []byte(r.Topic), QueueId: r.ID, QueueOffset: r.Next, MaxMsgNums: int32(min(r.End-r.Next, pullMessages)),
		SysFlag: pullSubscribes, Subscription: []byte("*"), ExpressionType: []byte(protocol.ExpressionTag), Bname: []byte(b.Name), Lo: true,
	}, nil), func(answer *protocol.Command, err error) {
		switch p.err = b.c.failure(b.Address, protocol.ReqPullMessage, answer, err); {
		case p.err == nil:
			p.records = append(p.records, answer.Body...)
			fallthrough
		case refusedWith(p.err, protocol.RespPullNotFound, protocol.RespPullRetryImmediately, protocol.RespPullOffsetMoved):
			var h protocol.PullMessageResponse
			p.err = h.Decode(&answer.Ext)
			p.next = h.NextBeginOffset
			if answer.Ext.Text(protocol.FieldAborted) != "" && h.MinOffset <= from {
				p.err = ErrAborted
			}
		}
		results <- p
	})
}

// visit moves the range on.
func (p *pulled) visit(v Visitor) error {
	r := p.r
	skipTo := func(offset int64) (err error) {
		if offset = min(offset, r.End); offset > r.Next {
			if v.Gap != nil && !r.Sparse {
				err = v.Gap(r, offset)
			}
			r.Next = offset
		}
		return err
	}
	if p.err != nil {
		return p.err
	}
	if len(p.records) == 0 {
		return skipTo(p.next)
	}
	var rec message.Record
	for rest := p.records; len(rest) > 0 && r.Next < r.End; {
		n, err := rec.Parse(rest)
		if err == nil {
			err = skipTo(int64(rec.QueueOffset))
		}
		if err == nil && int64(rec.QueueOffset) == r.Next && r.Next < r.End {
			r.Next, r.position = r.Next+1, int64(rec.Position)
			err = v.Message(&rec, rest[:n])
		}
		if err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}
