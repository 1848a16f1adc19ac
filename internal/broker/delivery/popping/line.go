package popping

// Waiting pops that would get the same messages form a line, and an arrival wakes only the one that has waited longest. When that pop leaves the
// line, the next one looks. If all were woken, the pop on the fastest event loop would get every message.

// lineKey is what the pops of a line have in common, besides group and topic.
type lineKey struct {
	queue                      int32
	expressionType, expression string
	workQueue                  bool
}

func lineOf(r *Request) lineKey {
	return lineKey{max(r.QueueID, -1), string(r.ExpressionType), string(r.Expression), r.WorkQueue}
}

// countRivals counts a request and the others in its line, up to a limit, and reports whether the request is the first. REQUIRES: mu.
func (w *popper) countRivals(r *Request, limit int) (n int, isFirst bool) {
	first, n := w.lines[lineOf(r)], 1
	for pop := first; pop != nil && n < limit; pop = pop.next {
		if &pop.Request != r {
			n++
		}
		if pop.next == first {
			break
		}
	}
	return n, first != nil && &first.Request == r
}

// enterLine appends a pop to its line. Ordered pops stay outside, because the answer depends on their attempt ID; so do those that take nothing.
func (w *popper) enterLine(pop *Waiting) {
	r := &pop.Request
	if r.Order || r.ByMessageGroup && !r.WorkQueue || r.Only != Take {
		return
	}
	pop.line = lineOf(r)
	w.mu.Lock()
	defer w.mu.Unlock()
	if first := w.lines[pop.line]; first != nil {
		pop.prev, pop.next = first.prev, first
		pop.prev.next, first.prev = pop, pop
		pop.behind.Store(true)
		return
	}
	if w.lines == nil {
		w.lines = map[lineKey]*Waiting{}
	}
	w.lines[pop.line], pop.prev, pop.next = pop, pop, pop
}

// leaveLine takes a pop out of its line, if it is in one. Arrivals wake it from then on. If another pop has become the first, wakeNext
// has it look for the messages that are left; otherwise wakeNext is nil.
func (w *popper) leaveLine(pop *Waiting) (wakeNext func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	next := pop.next
	if next == nil {
		return nil
	}
	pop.prev.next, next.prev = next, pop.prev
	pop.prev, pop.next = nil, nil
	switch wasBehind := pop.behind.Swap(false); {
	case wasBehind:
	case next == pop:
		delete(w.lines, pop.line)
	default:
		w.lines[pop.line] = next
		next.behind.Store(false)
		return next.Notify
	}
	return nil
}

// arrived is called when a message arrives in one of the pop's queues.
func (w *Waiting) arrived() {
	if !w.behind.Load() && !w.blocked.Load() {
		w.Notify()
	}
}

// Pause has the pop ignore arrivals until Resume, and lets the pops behind it go first.
func (w *Waiting) Pause() {
	w.Paused = true
	if wakeNext := w.by.leaveLine(w); wakeNext != nil {
		wakeNext()
	}
}
