package cluster

import (
	"context"
	"sync"
)

// tasks are goroutines that end together.
type tasks struct {
	life     context.Context
	end      context.CancelFunc
	starting sync.Mutex // none starts after the end
	running  sync.WaitGroup
}

func newTasks(parent context.Context) *tasks {
	t := &tasks{}
	t.life, t.end = context.WithCancel(parent)
	return t
}

// spawn runs f in a goroutine, unless the tasks have ended.
func (t *tasks) spawn(f func()) {
	t.starting.Lock()
	defer t.starting.Unlock()
	if t.life.Err() == nil {
		t.running.Go(f)
	}
}

// stop ends life, and waits for the goroutines.
func (t *tasks) stop() {
	t.starting.Lock()
	t.end()
	t.starting.Unlock()
	t.running.Wait()
}
