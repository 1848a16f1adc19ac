package remoting

import (
	"math"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// A call's opaque has its slot index in the low bits, and the slot's reuse count in the high bits. So a late answer matches no call.
const (
	slotBits = 20
	slotMask = 1<<slotBits - 1
	useMask  = 1<<(31-slotBits) - 1
)

// callTicks is how many ticks of the timer are ClientOptions.Timeout.
const callTicks = 4

// ticksOf is a time to wait in ticks.
func (c *Client) ticksOf(limit time.Duration) uint32 {
	if limit <= 0 {
		return callTicks
	}
	tick := max(c.o.Timeout/callTicks, 1)
	return uint32(min((limit+tick-1)/tick, math.MaxInt32))
}

// pendingCall is a call under way, of Call (ch), of Ask (ch and take) or of Go (fn).
type pendingCall struct {
	ch    chan callResult
	take  func(*protocol.Command)
	fn    func(*protocol.Command, error)
	tick  uint32 // when the call began
	ticks uint32 // how long it may take
}

func (p *pendingCall) empty() bool { return p.ch == nil && p.fn == nil }

// clientCalls are the calls under way. Its owner locks it.
type clientCalls struct {
	slots []callSlot
	free  []int32
	async int    // calls of Go under way
	ticks uint32 // of the timer
}

type callSlot struct {
	pendingCall
	use int32
}

// add remembers p and gives it a number.
func (t *clientCalls) add(p pendingCall) (int32, error) {
	var at int32
	if n := len(t.free); n > 0 {
		at = t.free[n-1]
		t.free = t.free[:n-1]
	} else {
		if len(t.slots) > slotMask {
			return 0, ErrTooManyCalls
		}
		at = int32(len(t.slots))
		t.slots = append(t.slots, callSlot{})
	}
	p.tick = t.ticks
	if p.fn != nil {
		t.async++
	}
	s := &t.slots[at]
	s.pendingCall = p
	return at | s.use<<slotBits, nil
}

// take forgets the call of that number and returns it; false when there is none.
func (t *clientCalls) take(opaque int32) (pendingCall, bool) {
	at, use := opaque&slotMask, opaque>>slotBits
	if int(at) >= len(t.slots) {
		return pendingCall{}, false
	}
	s := &t.slots[at]
	if s.use != use || s.empty() {
		return pendingCall{}, false
	}
	p := s.pendingCall
	s.pendingCall = pendingCall{}
	s.use = (s.use + 1) & useMask
	t.free = append(t.free, at)
	if p.fn != nil {
		t.async--
	}
	return p, true
}

// underWay is how many calls there are.
func (t *clientCalls) underWay() int { return len(t.slots) - len(t.free) }

// takeCall is take for an answer that is a Call's, or nobody's; false when it is for a callback.
func (t *clientCalls) takeCall(opaque int32) (pendingCall, bool) {
	if at := opaque & slotMask; int(at) < len(t.slots) && t.slots[at].fn != nil {
		return pendingCall{}, false
	}
	p, _ := t.take(opaque)
	return p, true
}

// takeIf forgets and returns all calls that want picks.
func (t *clientCalls) takeIf(want func(*pendingCall) bool) []pendingCall {
	var taken []pendingCall
	for i := range t.slots {
		s := &t.slots[i]
		if s.empty() || !want(&s.pendingCall) {
			continue
		}
		if p, ok := t.take(int32(i) | s.use<<slotBits); ok {
			taken = append(taken, p)
		}
	}
	return taken
}
