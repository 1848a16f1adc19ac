package pool

import (
	"sync"
	"time"
)

// Pool runs work that may block on a bounded number of goroutines, which are
// started when they are needed and end when there is nothing to do.
type Pool struct {
	size, Limit int

	mu              sync.Mutex // guards the following
	waiting         []func()
	running         int
	growthScheduled bool // a call of addWorkers is scheduled
	closed          bool
	done            sync.WaitGroup
}

func New(size, limit int) *Pool {
	if size == 0 {
		size = 8
	}
	if limit == 0 {
		limit = 10_000
	}
	return &Pool{size: size, Limit: limit}
}

// If tasks are still queued after growthDelay, the pool adds goroutines. The running tasks may be stuck on a hanging disk, and mere queries
// should not wait for them.
const (
	growthDelay = 50 * time.Millisecond
	maxGrowth   = 16 // times the size of the pool
)

// Go runs or queues f, and reports whether the pool has accepted it. With grow set, the pool adds goroutines if f is not started soon.
func (p *Pool) Go(f func(), grow bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.waiting) >= p.Limit {
		return false
	}
	if p.running >= p.size {
		p.waiting = append(p.waiting, f)
		p.scheduleGrowth(grow)
		return true
	}
	p.running++
	p.done.Go(func() { p.work(f) })
	return true
}

// scheduleGrowth schedules addWorkers if tasks are queued. REQUIRES: mu held.
func (p *Pool) scheduleGrowth(grow bool) {
	if grow && !p.growthScheduled && len(p.waiting) > 0 && p.running < maxGrowth*p.size {
		p.growthScheduled = true
		time.AfterFunc(growthDelay, p.addWorkers)
	}
}

// addWorkers adds up to size goroutines if tasks are still queued.
func (p *Pool) addWorkers() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.growthScheduled = false
	for range min(p.size, len(p.waiting)) {
		if p.closed {
			return
		}
		f := p.next()
		p.running++
		p.done.Go(func() { p.work(f) })
	}
	p.scheduleGrowth(true)
}

// next removes and returns the oldest queued task. REQUIRES: mu held, and the queue is not empty.
func (p *Pool) next() func() {
	f := p.waiting[0]
	p.waiting[0] = nil
	p.waiting = p.waiting[1:]
	return f
}

func (p *Pool) work(f func()) {
	for {
		f()
		p.mu.Lock()
		if len(p.waiting) == 0 {
			p.running--
			p.mu.Unlock()
			return
		}
		f = p.next()
		p.mu.Unlock()
	}
}

// Load returns the numbers of running and of queued tasks.
func (p *Pool) Load() (running, waiting int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.running, len(p.waiting)
}

func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.done.Wait()
}
