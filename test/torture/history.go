package torture

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strings"
	"sync"
	"time"
)

// forever is the end of an event that is still going on.
const forever = time.Duration(math.MaxInt64 / 2)

type eventKind string

// Events about a message.
const (
	sent       eventKind = "send" // one attempt; of a transaction, the outcome is its decision
	recalled   eventKind = "recall"
	delivered  eventKind = "delivery" // from the request to the arrival
	handled    eventKind = "handling"
	acked      eventKind = "ack"
	released   eventKind = "release"
	rejected   eventKind = "rejection"   // to a dead-letter exchange
	committed  eventKind = "commit"      // of the offset behind a handling
	read       eventKind = "read"        // by the auditor
	deadLetter eventKind = "dead letter" // from its store time to the audit
)

// Events about the cluster or a group.
const (
	fault      eventKind = "fault"
	operation  eventKind = "operation"
	membership eventKind = "membership"
	recovery   eventKind = "recovery" // from the end of an episode's faults until the cluster is healthy
	calm       eventKind = "calm"
	disaster   eventKind = "disaster" // an episode that may lose data
	loss       eventKind = "loss"     // the time for which the cluster has announced that a shard lacks entries
)

type outcome string

const succeeded, refused, unknown outcome = "ok", "refused", "unknown"

// place is where a message is stored. The zero value means that the client was not told.
type place struct {
	shard  string
	queue  int
	offset int64
}

func (p place) known() bool { return p.shard != "" }

func (p place) sameQueue(other place) bool { return p.shard == other.shard && p.queue == other.queue }

// below reports whether a place precedes the start of its queue.
func below(starts []place, at place) bool {
	return slices.ContainsFunc(starts, func(start place) bool { return at.sameQueue(start) && at.offset < start.offset })
}

func (p place) String() string { return fmt.Sprintf("%s/%d@%d", p.shard, p.queue, p.offset) }

// event is something that a client or an operator has done or seen.
type event struct {
	kind       eventKind
	start, end time.Duration // since the run began
	outcome    outcome
	actor      string
	feature    string // or the name of a fault
	message    *message
	topic      *topic // of the actor
	group      *group
	place      place         // of an operation or a loss, the only shard that it concerns
	lease      time.Duration // of a delivery; 0 if the client cannot know when it ends
	attempt    int           // of a delivery, from 1
	previous   *event        // of a queue's delivery, its consumer's latest one without the flag redelivered
	commit     *event        // of a handling, if the member knows that its offset is stored
	shift      time.Duration // of a fault, by how much it has set a clock wrong
	traits     Trait
	spooled    bool   // of a send
	step       *step  // of a Kafka client
	note       string // of a handling, the member's filter
}

// time is when the actor has acted; for a delivery, that is the arrival.
func (e *event) time() time.Duration {
	if e.kind == delivered {
		return e.end
	}
	return e.start
}

func (e *event) overlaps(from, to time.Duration) bool { return e.start <= to && e.end >= from }

func (e *event) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "%9.3f", e.start.Seconds())
	if e.end == forever {
		fmt.Fprintf(&text, " %9s", "…")
	} else {
		fmt.Fprintf(&text, " %9.3f", e.end.Seconds())
	}
	fmt.Fprintf(&text, " %s: %s", e.actor, e.kind)
	if e.message != nil {
		fmt.Fprintf(&text, " of %d", e.message.number)
	}
	if e.place.known() && e.message != nil {
		fmt.Fprintf(&text, " at %s", e.place)
	}
	if e.spooled {
		text.WriteString(" spooled")
	}
	fmt.Fprintf(&text, " %s %s", e.outcome, e.note)
	return strings.TrimRight(text.String(), " ")
}

// history is all that clients and operators have seen.
type history struct {
	began time.Time
	log   func(format string, args ...any)

	mu           sync.Mutex // guards the following, and the changing fields of events, messages and topics
	events       []*event
	disturbances timeline   // faults, operations and changes of membership
	messages     []*message // by number
}

func (h *history) now() time.Duration { return time.Since(h.began) }

func (h *history) locked(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}

// add records an event as it is.
func (h *history) add(e *event) *event {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events = append(h.events, e)
	if e.message != nil {
		e.message.events = append(e.message.events, e)
	} else {
		h.disturbances = append(h.disturbances, e)
	}
	if e.message == nil || e.end != forever {
		h.log("%s", e)
	}
	return e
}

// begin records an event that goes on until finish is called.
func (h *history) begin(e *event) *event {
	h.locked(func() { e.start, e.end, e.outcome = h.now(), forever, unknown })
	return h.add(e)
}

// result is the answer to a request.
type result struct {
	outcome outcome
	err     error
	place   place
	spooled bool
	handle  string // with which a delayed message is recalled, or a transaction ended
}

func (h *history) finish(e *event, r result) {
	h.mu.Lock()
	defer h.mu.Unlock()
	e.end, e.outcome, e.place, e.spooled = h.now(), r.outcome, cmp.Or(r.place, e.place), r.spooled
	if r.err != nil {
		e.note = strings.TrimSpace(fmt.Sprintf("%s %.300s", e.note, r.err))
	}
	h.log("%s", e)
}

// disturbed reports whether a fault or an operation that matches has overlapped an interval. The caller holds the lock.
func (h *history) disturbed(from, to time.Duration, matches func(*event) bool) bool {
	for _, e := range h.disturbances {
		if e.overlaps(from, to) && matches(e) {
			return true
		}
	}
	return false
}

// having matches events with any of the traits.
func having(traits Trait) func(*event) bool {
	return func(e *event) bool { return e.traits&traits != 0 }
}

func ofKind(kind eventKind) func(*event) bool {
	return func(e *event) bool { return e.kind == kind }
}

// mayDeposeLeader matches the faults that may do so, and the recovery from them.
func mayDeposeLeader(e *event) bool {
	return e.kind == fault && e.traits&(ShiftsClock|SparesNodes) == 0 || e.kind == recovery
}

// isOutage also matches the operations on the cluster.
func isOutage(e *event) bool { return mayDeposeLeader(e) || e.kind == operation && affectsNodes(e) }

// affectsNodes matches faults, and operations on the cluster.
func affectsNodes(e *event) bool { return e.kind == fault || e.traits&(Exclusive|Survivable) != 0 }

// removesShard matches the operation that may remove the shard of its place.
func removesShard(e *event) bool {
	return e.kind == operation && e.place.known() && e.traits&MovesKeys != 0
}

func (h *history) digest() uint32 {
	sum := crc32.NewIEEE()
	for _, e := range h.events {
		fmt.Fprintln(sum, e)
	}
	return sum.Sum32()
}
