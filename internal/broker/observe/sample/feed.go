package sample

import "sync"

// Feed hands out the latest sample. The zero value is ready, and it is safe for concurrent use.
type Feed struct {
	mu        sync.Mutex // guards the following
	latest    *Sample
	listeners []func(*Sample)
}

// Latest is the newest sample, or an empty one before the first.
func (f *Feed) Latest() *Sample {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.latest == nil {
		return &Sample{}
	}
	return f.latest
}

// OnSample registers listen to be called with each new sample. listen must not block.
func (f *Feed) OnSample(listen func(*Sample)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.listeners = append(f.listeners, listen)
}

// Publish makes a sample the latest, and calls the listeners.
func (f *Feed) Publish(s *Sample) {
	f.mu.Lock()
	f.latest = s
	listeners := f.listeners
	f.mu.Unlock()
	for _, listen := range listeners {
		listen(s)
	}
}
