package client

import (
	"context"
	"sync"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/inflight"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// lingerer collects messages that travel together.
type lingerer struct {
	p      *Producer
	mu     sync.Mutex
	bags   map[bagKey]*bag
	closed bool // nothing waits any more
}

// bagKey tells what may travel together: the topic, and the queue if it has to be a certain one.
type bagKey struct {
	topic string
	at    int
}

type bag struct {
	parts []*parcel
	bytes int
	timer *time.Timer
}

func newLingerer(p *Producer) *lingerer { return &lingerer{p: p, bags: map[bagKey]*bag{}} }

// add puts a parcel into a bag, which leaves when it is full or its time has come.
func (l *lingerer) add(ctx context.Context, pc *parcel) {
	if l.p.o.pick != nil || pc.m.OrderKey != "" {
		r, err := l.p.c.routes.Get(ctx, pc.topic)
		if err != nil || len(r.Write) == 0 {
			l.p.start(ctx, pc) // which tries again, or fails with a good reason
			return
		}
		pc.at = l.p.fixed(pc.m, r)
	}
	key := bagKey{pc.topic, pc.at}
	l.mu.Lock()
	b := l.bags[key]
	if b == nil {
		b = &bag{}
		l.bags[key] = b
		b.timer = time.AfterFunc(l.p.o.linger, func() { l.due(key, b) })
	}
	b.parts = append(b.parts, pc)
	b.bytes += int(pc.size())
	full := l.closed || pc.flight.Cohort.Sealed() || b.bytes >= l.p.o.batchBytes || len(b.parts) == message.MaxBatch
	if full {
		delete(l.bags, key)
		b.timer.Stop()
	}
	l.mu.Unlock()
	if full {
		l.leave(b)
	}
}

// due sends a bag whose time has come, unless it has left already.
func (l *lingerer) due(key bagKey, b *bag) {
	l.mu.Lock()
	there := l.bags[key] == b
	if there {
		delete(l.bags, key)
	}
	l.mu.Unlock()
	if there {
		l.leave(b)
	}
}

// flush has all bags leave now.
func (l *lingerer) flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, b := range l.bags {
		b.timer.Reset(0)
	}
}

// close sends all bags, and what is added later at once.
func (l *lingerer) close() {
	l.mu.Lock()
	bags := l.bags
	l.bags, l.closed = map[bagKey]*bag{}, true
	l.mu.Unlock()
	for _, b := range bags {
		b.timer.Stop()
		l.leave(b)
	}
}

func (l *lingerer) leave(b *bag) {
	pc := b.parts[0]
	pc.began = time.Now()
	if len(b.parts) > 1 {
		pc = l.p.together(b.parts)
	}
	l.p.start(context.Background(), pc) // messages of several callers: none of their contexts counts
}

// splits tells whether the messages of a bag are sent one by one after an error: one of them, or their sum, is not allowed, which must not cost the others.
func (pc *parcel) splits(err error) bool {
	return err != nil && pc.batch && pc.parts[0].detached() && !pc.doubt && cluster.Answered(err, protocol.RespMessageIllegal)
}

// finishParts tells the senders of a batch what became of it.
func (p *Producer) finishParts(batch *parcel) {
	if batch.splits(batch.err) {
		go func() {
			for _, pc := range batch.parts {
				p.start(context.Background(), pc)
			}
		}()
		return
	}
	if batch.err == nil {
		batch.spread()
	}
	sends := make([]*inflight.Send, len(batch.parts))
	for i, pc := range batch.parts {
		pc.conclude(pc.sent, batch.err)
		pc.dropBody()
		sends[i] = &pc.flight
	}
	p.gate.CallBack(sends...)
}
