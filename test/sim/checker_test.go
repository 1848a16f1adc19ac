package sim

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// ledger is all that clients have sent and been told.
type ledger struct {
	sends      []*send // by id
	queues     []*queue
	topics     []topic
	clockError time.Duration // by which timers may be early
}

// fate is what has to become of a message.
type fate int

const (
	open      fate = iota // delivered once or never
	delivered             // exactly once
	dropped               // never
)

// send is a message, a timer or a transaction.
type send struct {
	id, size int
	kind     string
	queue    *queue
	sent     time.Duration
	fate     fate
	offset   int       // -1 until a client has learnt it
	after    *send     // was sent before it on the same connection
	due      time.Time // of a timer

	decided, ended bool // a transaction: by the producer; and the broker has acknowledged that

	acked, placed, endedAt time.Duration // when a client first learnt that it was stored, its offset, and that it has ended
}

type topic struct {
	name string
	at   time.Duration // of the acknowledgement
}

type queue struct {
	shard, topic string
	id           int32
	at           map[int]*send // by offset
	read         int           // its consumer's next offset
	polled       time.Time     // when that has last had an answer
	commits      []commit      // acknowledged
	moved        bool          // a consumer was sent to another offset
}

type commit struct {
	group  string
	offset int
	at     time.Duration
}

func (q *queue) String() string { return fmt.Sprintf("%s/%s/%d", q.shard, q.topic, q.id) }
func (s *send) String() string {
	return fmt.Sprintf("%s %d (sent to %s at %.4f)", s.kind, s.id, s.queue, s.sent.Seconds())
}
func (s *send) body() []byte  { return bytes.Repeat(fmt.Appendf(nil, "%07d ", s.id), s.size/8) }
func (s *send) awaited() bool { return s.fate == delivered && s.offset < 0 }

// newQueue also starts the queue's consumer.
func (w *world) newQueue(shard, topic string, id int32) *queue {
	q := &queue{shard: shard, topic: topic, id: id, at: map[int]*send{}}
	w.ledger.queues = append(w.ledger.queues, q)
	go (&client{w: w, shard: shard}).consume(q)
	return q
}

func (w *world) newSend(kind string, q *queue) *send {
	s := &send{id: len(w.ledger.sends), size: 8 << w.rng.IntN(9), kind: kind, queue: q, sent: time.Since(w.began), offset: -1}
	w.ledger.sends = append(w.ledger.sends, s)
	return s
}

func (w *world) promise(s *send, f fate) {
	s.fate, s.acked = f, cmp.Or(s.acked, w.now())
	w.Checked[s.kind]++
}

// answered notes the answer to a send, and says whether it is an acknowledgement.
func (w *world) answered(s *send, a *protocol.Command, err error) bool {
	switch {
	case err != nil:
	case a.Code == protocol.RespSuccess:
		w.promise(s, delivered)
	case strings.Contains(a.Remark, "nothing was stored"), strings.Contains(a.Remark, "reaches no leader"):
		s.fate = dropped
		w.Checked["refusal"]++
	}
	return s.fate == delivered
}

// hold is how long a node waits for a leader.
const hold = 2 * time.Second

// burst is sends that are in flight together.
type burst struct {
	node   netip.AddrPort
	began  time.Time
	probe  *time.Timer
	served time.Time // when another connection to that node has reached a leader; zero: none has
}

// watchBurst finds out whether a leader has appeared for sends that wait long.
func (c *client) watchBurst(q *queue) *burst {
	b := &burst{node: c.conn.Remote(), began: time.Now()}
	b.probe = time.AfterFunc(hold*3/4, func() {
		conn, err := c.w.dial(context.Background(), b.node.String())
		if err != nil {
			return
		}
		defer conn.Close()
		if refused(conn.Call(context.Background(), q.command(protocol.ReqGetMaxOffset, "probe"))) == nil {
			b.served = time.Now()
		}
	})
	return b
}

// checkHeld looks at the outcome of a send through a node that a single fault has spared: it may close the connection only for want of a leader.
func (w *world) checkHeld(b *burst, s *send, err error) {
	switch waited := time.Since(b.began); {
	case w.victim == nil || w.victim.ip == b.node.Addr() || errors.Is(err, context.DeadlineExceeded):
	case err == nil:
		if waited > hold/4 {
			w.Checked["held send"]++
		}
	case waited < hold || !b.served.IsZero() && time.Since(b.served) > hold/10:
		w.violate(s.kind, "%s was not held by %s: after %s: %v", s, b.node, waited, err)
	}
}

// place notes that a client was told a message's offset. A message has one offset for ever, and an offset one message.
func (w *world) place(s *send, offset int) {
	if s.offset >= 0 && s.offset != offset {
		w.violate(s.kind, "%s is at offsets %d and %d", s, s.offset, offset)
	}
	if other := s.queue.at[offset]; other != nil && other != s {
		w.violate(other.kind, "%s has lost offset %d to %s", other, offset, s)
	}
	s.offset, s.queue.at[offset], s.placed = offset, s, cmp.Or(s.placed, w.now())
}

func (w *world) identify(r *message.Record) *send {
	s := w.ledger.sends[must(strconv.Atoi(string(r.Body[:7])))]
	if !bytes.Equal(r.Body, s.body()) {
		w.violate(s.kind, "%s has another body", s)
	}
	return s
}

// received checks what a consumer has got for an offset.
func (w *world) received(q *queue, offset int, r *message.Record) *send {
	s := w.identify(r)
	switch {
	case s.queue != q || int(r.QueueOffset) != offset:
		w.violate(s.kind, "%s with offset %d was delivered for offset %d of %s", s, r.QueueOffset, offset, q)
	case s.fate == dropped:
		w.violate(s.kind, "%s was refused or not committed, but is delivered", s)
	case time.Until(s.due) > w.ledger.clockError:
		w.violate(s.kind, "%s is %s early", s, time.Until(s.due))
	}
	w.place(s, offset)
	return s
}

// audit reads again all that retention keeps, and compares it with all that was acknowledged or delivered before.
func (w *world) audit() {
	w.logf("AUDIT")
	for _, q := range w.ledger.queues {
		c := &client{w: w, shard: q.shard}
		c.auditMessages(q)
		c.auditOffsets(q)
		c.conn.Close()
	}
	for _, shard := range w.shards {
		c := &client{w: w, shard: shard}
		for _, t := range w.ledger.topics {
			if a := c.insist(command(protocol.ReqGetTopicConfig, nil, "topic", t.name)); a.Code != protocol.RespSuccess {
				w.violate("topic", "%s is lost on %s: %s", t.name, shard, a.Remark)
			}
		}
	}
	w.judging.Wait()
}

// insist repeats a request until a leader answers.
func (c *client) insist(request *protocol.Command) (a *protocol.Command) {
	c.w.await(patience, func() (err error) {
		if a, err = c.call(request); err != nil || a.Code == protocol.RespServiceNotAvailable {
			return refused(a, err)
		}
		return nil
	})
	return a
}

func (c *client) auditMessages(q *queue) {
	w := c.w
	var owed []*send
	for _, s := range w.ledger.sends {
		if s.queue == q && (s.offset >= 0 || s.fate == delivered) {
			owed = append(owed, s)
		}
	}
	next := 0
	for more := true; more; {
		w.await(patience, func() error {
			first := number(c.insist(q.command(protocol.ReqGetMinOffset, "audit")), "offset")
			next = max(next, first)
			if first > q.read {
				w.violate("message", "%s begins at %d, and was read only up to %d", q, first, q.read)
			}
			got, err := c.pull(q, "audit", next, 0)
			next, more = next+len(got), len(got) > 0
			return err
		})
	}
	for _, s := range owed {
		if s.offset < 0 || s.offset >= next {
			w.violate(s.kind, "%s is lost: it had offset %d, and the queue ends at %d", s, s.offset, next)
		} else if s.after != nil && s.after.offset > s.offset {
			w.violate(s.kind, "%s has overtaken %s", s, s.after)
		}
	}
}

func (c *client) auditOffsets(q *queue) {
	for _, want := range q.commits {
		if a := c.insist(q.command(protocol.ReqQueryConsumerOffset, want.group)); field(a, "offset") != strconv.Itoa(want.offset) {
			c.w.violate("offset", "%d of %s in %s (committed at %.4f) is lost: it is %q %s", want.offset, want.group, q, want.at.Seconds(), field(a, "offset"), a.Remark)
		}
	}
}
