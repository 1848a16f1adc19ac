package client

import "time"

// callbacks are the parcels whose senders are yet to hear what became of them. A callback may send, so it runs neither on the goroutine that reads
// the answers nor with the room of its message. One runner calls them in turn; while none gets on, another one is started now and then, for a callback
// may wait for a later one. The gate's mu guards the fields.
type callbacks struct {
	first, last *parcel
	waiting     int64
	runners     int
	progress    bool // one was called since the watchdog looked
	watching    bool // the watchdog's timer runs
	watchdog    *time.Timer
}

const (
	freeCallbacks = 1024                  // may wait; more count as messages under way, so that slow callbacks slow the senders down
	callbackStall = 20 * time.Millisecond // how often the watchdog looks
)

// callBack gives the room of parcels back, and has their callbacks called soon.
func (g *gate) callBack(parcels ...*parcel) {
	g.mu.Lock()
	defer g.mu.Unlock()
	q := &g.callbacks
	if q.runners == 0 {
		g.startRunner()
	}
	for _, pc := range parcels {
		if q.first == nil {
			q.first = pc
		} else {
			q.last.next = pc
		}
		q.last = pc
		q.waiting++
		g.free(pc.size(), pc.count)
		pc.dropBody()
	}
	if !q.watching {
		q.watching, q.progress, q.watchdog = true, false, time.AfterFunc(callbackStall, g.watchCallbacks)
	}
}

// startRunner has callbacks called until none waits. mu is held.
func (g *gate) startRunner() {
	g.callbacks.runners++
	go func() {
		var last *cohort
		for pc := g.nextCallback(nil); pc != nil; pc = g.nextCallback(last) {
			last = pc.cohort
			if pc.done != nil {
				pc.done(pc.sent, pc.err)
			}
			pc.tell()
			pc.p.reuse(pc)
		}
	}()
}

// nextCallback takes the oldest parcel, after one of the cohort last. The runner who gets nil has ended.
func (g *gate) nextCallback(last *cohort) *parcel {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.settle(last)
	q := &g.callbacks
	pc := q.first
	if pc == nil {
		q.last = nil
		q.runners--
	} else {
		q.first, pc.next, q.progress = pc.next, nil, true
		q.waiting--
	}
	g.free(0, 0)
	return pc
}

func (g *gate) watchCallbacks() {
	g.mu.Lock()
	defer g.mu.Unlock()
	q := &g.callbacks
	if q.watching = q.waiting > 0; !q.watching {
		return
	}
	if !q.progress {
		g.startRunner()
	}
	q.progress = false
	q.watchdog.Reset(callbackStall)
}
