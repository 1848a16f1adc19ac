package pop

import (
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// poll is a pop in flight, which cannot be canceled at the server. If its call is canceled, the next call adopts it. Otherwise its messages
// would reach no caller, and would still count as an attempt.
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

// begin sends a pop, which the server may long-poll for wait.
func (s *source) begin(k *cluster.Link, n int, longPoll time.Duration) *poll {
	m := s.r.m
	p := &poll{done: make(chan struct{})}
	h := s.request(n, longPoll)
	k.GoWithin(longPoll+m.Timeout, m.Links.Request(protocol.ReqPopMessage, h, nil), func(cmd *protocol.Command, err error) {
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

// tell wakes waiting calls if an abandoned poll has returned messages. The receiver's mu is held.
func (s *source) tell(p *poll) {
	if slices.Contains(s.left, p) && p.answered() && len(p.got) > 0 { // whoever has it may change it
		s.r.wake()
	}
}

// takeUp adopts an abandoned poll: one that has messages or, if requested, any. If there is none, news signals when to check again.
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

// giveUp requests redelivery of the unclaimed messages that arrived up to a time. They become visible only after all abandoned long polls
// have ended, since those might get them again.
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
		s.r.GiveBack(l, group.LongPollTimeout)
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
