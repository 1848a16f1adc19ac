package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/audit"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/message"
)

// Limits of resends.
const (
	defaultResendRate = 100
	maxResendRate     = 10_000
	maxResending      = 16  // at a time
	maxResends        = 100 // that are remembered
)

// States of a [Resend].
const (
	ResendRunning   = "running"
	ResendDone      = "done"
	ResendCancelled = "cancelled"
	ResendFailed    = "failed"
)

// ResendRequest says which dead letters a group is to get again.
type ResendRequest struct {
	DeadLetterFilter
	Rate   int  `json:"rate,omitempty" minimum:"1" maximum:"10000" doc:"Messages a second, at most; 100 unless given."`
	DryRun bool `json:"dry_run,omitempty" doc:"Only count them, before the answer."`
}

// Resend is the progress of such a request. It lives in the memory of the control shard's leader.
type Resend struct {
	ID       string        `json:"id"`
	Group    string        `json:"group"`
	State    string        `json:"state" enum:"running,done,cancelled,failed"`
	By       string        `json:"by"`
	Problem  string        `json:"problem,omitempty" doc:"The last error."`
	Request  ResendRequest `json:"request"`
	Total    int64         `json:"total" doc:"The group's dead letters at the start."`
	Examined int64         `json:"examined" doc:"How many of them were sent or passed over."`
	Sent     int64         `json:"sent" doc:"In a dry run, how many would be."`
	Failed   int64         `json:"failed"`
	Started  time.Time     `json:"started"`
}

// resends are those that run, and the last ones that have ended.
type resends struct {
	running sync.WaitGroup

	mu     sync.Mutex // guards the following, and the progress of each
	list   []*resending
	closed bool
}

type resending struct {
	Resend
	cancel context.CancelFunc
}

func (j *resending) runs() bool { return j.State == ResendRunning }

func (r *resends) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

// add admits a resend. It has to be ended with running.Done.
func (r *resends) add(job *resending) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	running := slices.DeleteFunc(slices.Clone(r.list), func(j *resending) bool { return !j.runs() })
	switch {
	case r.closed:
		return refusal.New(refusal.Unavailable, "the server is shutting down")
	case slices.ContainsFunc(running, func(j *resending) bool { return j.Group == job.Group }):
		return &refusal.Error{Reason: refusal.Conflict, Text: "dead letters of group " + job.Group + " are being sent again", Next: "wait for that, or cancel it"}
	case len(running) >= maxResending:
		return refusal.New(refusal.Busy, "too many resends are running, the limit is %d", maxResending)
	case len(r.list) >= maxResends:
		i := slices.IndexFunc(r.list, func(j *resending) bool { return !j.runs() })
		r.list = slices.Delete(r.list, i, i+1)
	}
	r.list = append(r.list, job)
	r.running.Add(1)
	return nil
}

func (r *resends) close() {
	r.locked(func() {
		r.closed = true
		for _, j := range r.list {
			j.cancel()
		}
	})
	r.running.Wait()
}

var resendOp = Define("resend", func(ctx context.Context, s Shard, in named[int64]) (topic string, _ error) {
	return s.admin().Resend(ctx, in.Name, message.Position(in.Request))
})

// ResendDeadLetter gives a group one of its dead letters again. The dead letter stays.
func (m *Service) ResendDeadLetter(ctx context.Context, c *broker.Caller, group string, at Ref) error {
	_, err := resendOp.admitted(ctx, m, c, admission.Redeliver, admission.Group.Named(group), at.Shard, named[int64]{group, at.Position})
	return err
}

// StartResend begins to give a group its dead letters again. It is audited once, not for each message.
func (m *Service) StartResend(ctx context.Context, c *broker.Caller, group string, r ResendRequest) (Resend, error) {
	if err := m.Admit(c, admission.Redeliver, admission.Group.Named(group)); err != nil && !r.DryRun {
		return Resend{}, err
	}
	if r.Rate = cmp.Or(r.Rate, defaultResendRate); r.Rate < 1 || r.Rate > maxResendRate {
		return Resend{}, invalid("rate is %d: it is at least 1, and the limit is %d", r.Rate, maxResendRate)
	}
	s, total, err := m.allDead(ctx, c, group, r.DeadLetterFilter, 1)
	if err != nil {
		return Resend{}, err
	}
	begun := Resend{Group: group, State: ResendDone, By: c.Actor(), Request: r, Total: total, Started: time.Now().UTC()}
	if r.DryRun {
		s.Limit = MaxLimit
		err = m.walk(ctx, c, s, func(p part[Message]) error { begun.Sent += int64(len(p.Items)); return nil })
		begun.Examined = total
		return begun, err
	}
	begun.ID, begun.State = fmt.Sprintf("%016x", rand.Uint64()), ResendRunning
	life, cancel := context.WithCancel(context.Background())
	job := &resending{begun, cancel}
	if err := m.resends.add(job); err != nil {
		cancel()
		return Resend{}, err
	}
	if err := m.audit(ctx, c, audit.Change{Action: "resend dead letters", Kind: "group", Name: group, After: r}); err != nil {
		m.resends.end(job, err)
		return Resend{}, err
	}
	go func() { m.resends.end(job, m.resend(life, job, s)) }()
	return begun, nil
}

func (m *Service) resend(ctx context.Context, job *resending, s *scan) error {
	itself := &broker.Caller{Identity: broker.Identity{Protocol: job.By}}
	pace := rate.NewLimiter(rate.Limit(job.Request.Rate), 1+job.Request.Rate/100)
	return m.walk(ctx, itself, s, func(p part[Message]) error {
		for _, letter := range p.Items {
			if err := pace.Wait(ctx); err != nil {
				return err
			}
			if !m.router.Leader(m.Control()).Here { // nobody could watch or cancel it any more
				return errors.New("another node has taken the lead")
			}
			_, err := resendOp.On(ctx, m, itself, p.Shard, named[int64]{job.Group, letter.Position})
			if err != nil && !is(err, refusal.InvalidParameter, refusal.MessageIllegal, refusal.NoMessage) {
				return err
			}
			m.resends.locked(func() {
				if job.Examined++; err != nil {
					job.Failed, job.Problem = job.Failed+1, err.Error()
				} else {
					job.Sent++
				}
			})
		}
		m.resends.locked(func() { job.Examined += int64(p.Total - len(p.Items)) })
		return nil
	})
}

func (r *resends) end(job *resending, err error) {
	defer r.running.Done()
	r.locked(func() {
		switch job.cancel(); {
		case !job.runs():
		case err != nil:
			job.State, job.Problem = ResendFailed, err.Error()
		default:
			job.State, job.Examined = ResendDone, job.Total
		}
	})
}

// Resends lists those of a group ("": of all), the newest first.
func (m *Service) Resends(_ context.Context, c *broker.Caller, group string) ([]Resend, error) {
	if err := m.Admit(c, admission.View, admission.Group.Named(group)); err != nil {
		return nil, err
	}
	list := []Resend{}
	m.resends.locked(func() {
		for _, j := range slices.Backward(m.resends.list) {
			if group == "" || group == j.Group {
				list = append(list, j.Resend)
			}
		}
	})
	return list, nil
}

// Resend tells how far one has come.
func (m *Service) Resend(ctx context.Context, c *broker.Caller, id string) (Resend, error) {
	list, err := m.Resends(ctx, c, "")
	if i := slices.IndexFunc(list, func(r Resend) bool { return r.ID == id }); i >= 0 {
		return list[i], nil
	}
	return Resend{}, cmp.Or(err, refusal.New(refusal.NotFound, "there is no resend %.40q: a restart or a new leader ends them, and the last %d are kept", id, maxResends))
}

// CancelResend stops one, unless it has ended.
func (m *Service) CancelResend(ctx context.Context, c *broker.Caller, id string) error {
	r, err := m.Resend(ctx, c, id)
	if err := cmp.Or(m.Admit(c, admission.Redeliver, admission.Group.Named(r.Group)), err); err != nil || r.State != ResendRunning {
		return err
	}
	m.resends.locked(func() {
		for _, j := range m.resends.list {
			if j.ID == id && j.runs() {
				j.State = ResendCancelled
				j.cancel()
			}
		}
	})
	return m.audit(ctx, c, audit.Change{Action: "cancel resend", Kind: "group", Name: r.Group, Before: r})
}
