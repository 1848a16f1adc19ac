package client

import "sync"

// crowd has messages handled by many at the same time, in no order. Workers come when there is something to do and go when there is not.
type crowd struct {
	c       *Consumer
	mu      sync.Mutex
	ready   []*batch // with messages that nobody has begun with
	workers int
}

func (w *crowd) add(_ *lane, b *batch) {
	w.mu.Lock()
	w.ready = append(w.ready, b)
	w.hire()
	w.mu.Unlock()
}

// hire begins a worker if there may be another one. mu is held.
func (w *crowd) hire() {
	if w.workers < w.c.m.o.workers {
		w.workers++
		w.c.m.tag.Go(w.work)
	}
}

// front gives the oldest batch that has something to do. The worker who finds none goes.
func (w *crowd) front() *batch {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.ready) > 0 {
		b := w.ready[0]
		if int(b.taken.Load()) < len(b.msgs) {
			if len(w.ready) > 1 || int(b.taken.Load())+1 < len(b.msgs) {
				w.hire() // one calls the next, as long as there is work
			}
			return b
		}
		w.ready[0] = nil
		w.ready = w.ready[1:]
	}
	w.workers--
	return nil
}

func (w *crowd) work() {
	for b := w.front(); b != nil; b = w.front() {
		for i := b.take(); i < len(b.msgs); i = b.take() {
			w.one(b, i)
		}
	}
}

// one has a message handled.
func (w *crowd) one(b *batch, i int) {
	l, d := b.lane, &b.msgs[i]
	if !l.enter() {
		return // whoever has the queue now gets it
	}
	defer l.exit()
	if l.void(b) {
		return
	}
	w.c.settle(b, i, w.c.consume(l, d))
}

// settle ends the way of a message that needs no order: it is sent back if it failed.
func (k *Consumer) settle(b *batch, i int, err error) {
	l, d := b.lane, &b.msgs[i]
	if err != nil {
		k.complain(d, err)
		if l.sendBack(d, levelOf(err)) != nil {
			return
		}
	}
	k.m.stats.consumed.Add(1)
	l.did(b, i)
}
