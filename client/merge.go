package client

import (
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

const (
	// mergeFrom is how many messages are under way before later ones are merged. With fewer, a request for each costs little.
	mergeFrom = 32
	// mergeWait bounds the wait for an answer, which otherwise releases the next messages; so does mergeCount, a number of waiting messages.
	mergeWait  = time.Millisecond
	mergeCount = 512
	// mergeMessageBytes is the largest message that gains by merging.
	mergeMessageBytes = 4 << 10
	// maxMergeTargets bounds the memory of a producer with very many topics.
	maxMergeTargets = 1 << 14
)

// merger sends a busy producer's asynchronous messages as one batch for each queue, where the server has said that this changes nothing:
// see [protocol.FieldMerge]. Each message has chosen its queue before. If a batch fails, each message goes on alone, with its own context.
type merger struct {
	busy     atomic.Bool   // messages wait, or are being given to their connections
	underWay atomic.Int64  // requests
	wake     chan struct{} // an answer has come, or enough messages wait

	mu      sync.Mutex             // guards the following
	allowed map[mergeTarget]string // the properties that the server adds to a single message
	waiting []*parcel
	running bool

	flushing sync.Mutex // keeps the order; guards the following
	taken    []*parcel
	body     []byte
	props    []byte
}

type mergeTarget struct {
	topic  string
	broker *cluster.Broker
}

// mergeable says whether a server treats the message in a batch as it would alone.
func (pc *parcel) mergeable() bool {
	if !pc.crowded || pc.batch || pc.notify != nil || pc.sysFlag != 0 || pc.size() > mergeMessageBytes || pc.m.delayed() {
		return false
	}
	for name := range message.Properties(pc.props) {
		switch string(name) {
		case message.PropertyUniqueKey, message.PropertyShardingKey:
		case message.PropertyRegion, message.PropertyTraceOn, message.PropertyCluster, message.PropertyPopReceipt, message.PropertyMultiDispatch:
			return false
		default:
			if name[0] == '_' || strings.HasPrefix(string(name), "TIMER_") { // priorities, lite topics and further kinds of delays
				return false
			}
		}
	}
	return true
}

// learn notes what the answer to a send says about its topic. An empty text forbids merging.
func (m *merger) learn(pc *parcel, added []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch to := (mergeTarget{pc.topic, pc.to.Broker}); {
	case m.allowed[to] == string(added):
	case len(added) == 0:
		delete(m.allowed, to)
	case m.allowed == nil || len(m.allowed) >= maxMergeTargets:
		m.allowed = map[mergeTarget]string{to: string(added)}
	default:
		m.allowed[to] = string(added)
	}
}

// add takes a parcel that has its queue and its connection, if the server allows that.
func (m *merger) add(pc *parcel) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if pc.added = m.allowed[mergeTarget{pc.topic, pc.to.Broker}]; pc.added == "" {
		return false
	}
	if m.waiting = append(m.waiting, pc); len(m.waiting) == mergeCount {
		signal(m.wake)
	}
	if m.busy.Store(true); !m.running {
		m.running = true
		go m.run()
	}
	return true
}

func (m *merger) run() {
	timer := time.NewTimer(mergeWait)
	defer timer.Stop()
	for more := true; more; {
		if m.underWay.Load() == 0 {
			runtime.Gosched() // as long as a single message waits for its connection's writer
		} else {
			timer.Reset(mergeWait)
			select {
			case <-m.wake:
			case <-timer.C:
			}
		}
		m.flush()
		m.mu.Lock()
		more = len(m.waiting) > 0
		m.running = more
		m.mu.Unlock()
	}
}

// flush gives the waiting messages to their connections. Every other send calls it first, so that none overtakes them.
func (m *merger) flush() {
	if !m.busy.Load() {
		return
	}
	m.flushing.Lock()
	defer m.flushing.Unlock()
	m.mu.Lock()
	m.taken, m.waiting = m.waiting, m.taken[:0]
	m.mu.Unlock()
	type queue struct {
		topic string
		id    int32
		at    *cluster.Broker
		link  *cluster.Link
	}
	var batches []*merged
	open := map[queue]*merged{}
	for _, pc := range m.taken {
		q, size := queue{pc.topic, pc.to.ID, pc.to.Broker, pc.link}, int(pc.size())+len(pc.added)+memberBytes
		b := open[q]
		if b == nil || b.bytes+size > protocol.MergeBytes {
			b = &merged{parts: make([]*parcel, 0, min(len(m.taken), 16))}
			open[q], batches = b, append(batches, b)
		}
		b.parts, b.bytes = append(b.parts, pc), b.bytes+size
	}
	clear(m.taken)
	for _, b := range batches {
		m.send(b.parts)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.busy.Store(len(m.waiting) > 0)
}

// memberBytes is more than a member of a batch takes besides its body and properties.
const memberBytes = 32

type merged struct {
	parts []*parcel
	bytes int
}

// send makes one request. The connection copies it at once, and it is never repeated, so the memory of its body is used again.
func (m *merger) send(parts []*parcel) {
	first := parts[0]
	p := first.p
	m.underWay.Add(1)
	if len(parts) == 1 {
		first.link.Go(p.request(first), func(answer *protocol.Command, err error) { m.answered(); first.answered(answer, err) })
		return
	}
	m.body = m.body[:0]
	for _, pc := range parts {
		m.props = append(append(m.props[:0], pc.props...), pc.added...)
		m.body = message.AppendBatchMember(m.body, pc.m.Flag, pc.body, m.props)
	}
	batch := p.batchOf(parts, m.body)
	batch.to, batch.link, batch.crowded = first.to, first.link, true
	batch.link.Go(p.request(batch), func(answer *protocol.Command, err error) { m.answered(); p.finishMerged(batch, answer, err) })
}

func (m *merger) answered() {
	m.underWay.Add(-1)
	signal(m.wake)
}

// finishMerged takes the answer to a merged batch.
func (p *Producer) finishMerged(batch *parcel, answer *protocol.Command, err error) {
	parts := batch.parts
	batch.sent, err = batch.outcome(answer, err)
	switch {
	case err == nil:
		p.stats.sent.Add(batch.count)
		batch.spread()
		p.gate.callBack(parts...)
	case answered(err, protocol.RespMessageIllegal): // the topic has changed, and may refuse only some
		p.merger.learn(batch, nil)
		go func() {
			for _, pc := range parts {
				pc.crowded = false
				p.start(pc.ctx, pc)
			}
		}()
	default:
		for _, pc := range parts {
			pc.doubt, pc.probe = batch.doubt, batch.probe
			p.retry(pc, err)
		}
	}
	p.reuse(batch)
}
