//go:build !portable

package eventloop

import (
	"runtime"
	"syscall"
	"time"
)

// A client that sends one request at a time waits for the server's thread to wake up for each request. So while a single socket keeps
// becoming ready within a short time, the thread polls for that time before it sleeps.
const (
	spinTime = 100 * time.Microsecond
	// The number of consecutive short waits after which spinning begins. A failed spin doubles the number, because the client may need this
	// processor.
	minStreak, maxStreak = 4, 1024
)

// spinner decides whether a wait begins with polling.
type spinner struct {
	token   uint64 // of the socket that was ready last
	streak  int
	penalty int // waits beyond minStreak
}

func (s *spinner) spins() bool { return s.streak >= minStreak+s.penalty }

// observe updates the spinner with the result of a wait.
func (s *spinner) observe(events []Event, took time.Duration) {
	if len(events) == 1 && events[0].Token == s.token && took < spinTime {
		if s.spins() {
			s.penalty /= 2
		} else {
			s.streak++
		}
		return
	}
	if s.spins() {
		s.penalty = min(2*s.penalty+minStreak, maxStreak-minStreak)
	}
	s.streak = 0
	if len(events) > 0 {
		s.token = events[0].Token
	}
}

// Wait is Block for a server: it polls for a moment first when the next request is about to come.
func (p *Poll) Wait(limit time.Duration) (events []Event, err error) {
	start := time.Now()
	defer func() { p.spinner.observe(events, time.Since(start)) }()
	for spin := p.spinner.spins() && runtime.NumCPU() > 1; spin; spin = time.Since(start) < spinTime {
		if n, err := p.ask(); n > 0 || err != nil {
			return p.take(n), err
		}
		_, _, _ = syscall.RawSyscall(syscall.SYS_SCHED_YIELD, 0, 0, 0) // our answer may have woken a client's thread on this processor
	}
	return p.Block(limit)
}
