package pop

import (
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// poll is a pop that the server has, and that cannot be taken back. When the call for which it was made is cancelled, the next one takes it up. Else
// messages would go where nobody waits, and each time would count as an attempt.
type poll struct {
	done chan struct{} // closed when the following are set
	got  []*Lease
	err  error
	at   time.Time

	// before are the messages of an ordered queue that an earlier call has taken from the answer. The rest of the queue waits for their acknowledgement.
	before []*Lease
}

// ready reports whether a call may take the poll. If an earlier message has failed, the later ones of its queue are dropped: the server repeats them
// behind that one. The receiver's mu is held.
func (p *poll) ready() bool {
	if i := slices.IndexFunc(p.before, func(l *Lease) bool { return l.failed }); i >= 0 {
		p.got, p.before = slices.DeleteFunc(p.got, p.before[i].sameQueue), nil
	}
	return !slices.ContainsFunc(p.before, func(l *Lease) bool { return !l.ended })
}

// begin sends a pop that the server may hold.
func (s *source) begin(k *cluster.Link, n int, hold time.Duration) *poll {
	m := s.r.m
	p := &poll{done: make(chan struct{})}
	h := s.request(n, hold)
	k.GoWithin(hold+m.Timeout, m.Links.Request(protocol.ReqPopMessage, h, nil), func(cmd *protocol.Command, err error) {
		if err == nil {
			p.got, err = s.read(k, cmd)
		} else {
			err = fmt.Errorf("pop from %s: %w", k.Addr, cluster.Unanswered(err))
			s.r.mu.Lock()
			s.lost = string(h.AttemptId)
			s.r.mu.Unlock()
		}
		p.err, p.at = err, time.Now()
		close(p.done)
		s.r.mu.Lock()
		s.tell(p)
		s.r.mu.Unlock()
		if s.r.ctx.Err() != nil {
			s.giveUp(p.at)
		}
	})
	return p
}

// leave leaves a poll to other calls.
func (s *source) leave(p *poll) {
	s.r.mu.Lock()
	s.left = append(s.left, p)
	s.tell(p)
	s.r.mu.Unlock()
	if s.r.ctx.Err() != nil { // there are none
		s.giveUp(time.Now())
	}
}

// tell has calls look that wait, if a poll was left and has brought something. The receiver's mu is held.
func (s *source) tell(p *poll) {
	if slices.Contains(s.left, p) && p.answered() && len(p.got) > 0 { // whoever has it may change it
		s.r.wake()
	}
}

// takeUp gives a poll that was left: one that has brought something, or else, if that is wanted, any. If there is none, news tells when to look again.
func (s *source) takeUp(waiting bool) (p *poll, news <-chan struct{}) {
	s.r.mu.Lock()
	defer s.r.mu.Unlock()
	s.left = slices.DeleteFunc(s.left, func(p *poll) bool { return p.answered() && p.ready() && len(p.got) == 0 })
	at := slices.IndexFunc(s.left, func(p *poll) bool { return p.answered() && p.ready() })
	if at < 0 && waiting {
		at = slices.IndexFunc(s.left, (*poll).ready)
	}
	if at >= 0 {
		p = s.left[at]
		s.left = slices.Delete(s.left, at, at+1)
	}
	return p, s.r.news
}

// giveUp has messages come again that came until a time and that no call has taken. They do so when servers hold no poll any more that was left by now, for
// that might get them again.
func (s *source) giveUp(until time.Time) {
	var old []*Lease
	s.r.mu.Lock()
	s.left = slices.DeleteFunc(s.left, func(p *poll) bool {
		if !p.answered() || p.at.After(until) {
			return false
		}
		old = append(old, p.got...)
		return true
	})
	s.r.mu.Unlock()
	for _, l := range old {
		s.r.GiveBack(l, group.Hold)
	}
}

func (p *poll) answered() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}
