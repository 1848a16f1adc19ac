package popping

// Waiting pops that would get the same messages form a line, and an arrival wakes only the one that has waited longest. When that pop leaves the
// line, the next one looks. If all were woken, the pop on the fastest event loop would get every message.

// lineKey is what the pops of a line have in common, besides group and topic.
type lineKey struct {
	queue                      int32
	expressionType, expression string
}

// enterLine appends a pop to its line. Ordered pops stay outside, because the answer depends on their attempt ID; so do those that take nothing.
func (p *popper) enterLine(w *Waiting) {
	r := &w.Request
	if r.Order || r.Only != Take {
		return
	}
	w.line = lineKey{max(r.QueueID, -1), string(r.ExpressionType), string(r.Expression)}
	p.mu.Lock()
	defer p.mu.Unlock()
	if first := p.lines[w.line]; first != nil {
		w.prev, w.next = first.prev, first
		w.prev.next, first.prev = w, w
		w.behind.Store(true)
		return
	}
	if p.lines == nil {
		p.lines = map[lineKey]*Waiting{}
	}
	p.lines[w.line], w.prev, w.next = w, w, w
}

// leaveLine takes a pop out of its line, if it is in one. Arrivals wake it from then on.
func (p *popper) leaveLine(w *Waiting) {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := w.next
	if next == nil {
		return
	}
	w.prev.next, next.prev = next, w.prev
	w.prev, w.next = nil, nil
	switch wasBehind := w.behind.Swap(false); {
	case wasBehind:
	case next == w:
		delete(p.lines, w.line)
	default:
		p.lines[w.line] = next
		next.behind.Store(false)
		next.Notify() // messages may be left
	}
}

// arrived is called when a message arrives in one of the pop's queues.
func (w *Waiting) arrived() {
	if !w.behind.Load() {
		w.Notify()
	}
}

// Pause has the pop ignore arrivals until Resume, and lets the pops behind it go first.
func (w *Waiting) Pause() {
	w.Paused = true
	w.by.leaveLine(w)
}
