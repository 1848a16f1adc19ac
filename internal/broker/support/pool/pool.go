package pool

import (
	"sync"
	"time"
)

// Pool runs work that may block on a bounded number of goroutines, which are
// started when they are needed and end when there is nothing to do.
type Pool struct {
	size, Limit int

	mu      sync.Mutex // guards the following
	waiting []func()
	running int
	relief  bool // helpOut is to come
	closed  bool
	done    sync.WaitGroup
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

// Work that waits behind other work for so long gets further goroutines: what is served may itself have to wait for a disk that hangs, and who only asks
// something is not to wait with it.
const (
	reliefTime = 50 * time.Millisecond
	maxRelief  = 16 // times the size of the pool
)

// Go has f run; when it may grow, the pool gets larger for f if nobody else is done soon.
func (p *Pool) Go(f func(), grow bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.waiting) >= p.Limit {
		return false
	}
	if p.running >= p.size {
		p.waiting = append(p.waiting, f)
		p.callRelief(grow)
		return true
	}
	p.running++
	p.done.Go(func() { p.work(f) })
	return true
}

// callRelief has helpOut called when something waits. REQUIRES: mu held.
func (p *Pool) callRelief(grow bool) {
	if grow && !p.relief && len(p.waiting) > 0 && p.running < maxRelief*p.size {
		p.relief = true
		time.AfterFunc(reliefTime, p.helpOut)
	}
}

// helpOut adds as many goroutines as the pool has by rule, if there is still something that waits.
func (p *Pool) helpOut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.relief = false
	for range min(p.size, len(p.waiting)) {
		if p.closed {
			return
		}
		f := p.next()
		p.running++
		p.done.Go(func() { p.work(f) })
	}
	p.callRelief(true)
}

// next takes what has waited longest. REQUIRES: mu held, and that something waits.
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

// Load is how many are served, and how many wait.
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
