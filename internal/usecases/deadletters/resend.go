package deadletters

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// Limits of resends.
const (
	defaultResendRate = 100
	maxResendRate     = 10_000
	maxResending      = 16  // resends that may run concurrently
	maxResends        = 100 // resends that are remembered
)

// States of a [Resend].
const (
	ResendRunning   = "running"
	ResendDone      = "done"
	ResendCancelled = "cancelled"
	ResendFailed    = "failed"
)

// ResendRequest selects the dead letters to redeliver to a group.
type ResendRequest struct {
	DeadLetterSelection
	Rate   int  `json:"rate,omitempty" minimum:"1" maximum:"10000" doc:"Messages a second, at most; 100 unless given."`
	DryRun bool `json:"dry_run,omitempty" doc:"Only count them, before the answer."`
}

// Resend is the progress of a [ResendRequest]. It is stored in the control shard, whose leader runs the resend.
type Resend struct {
	ID       string                `json:"id"`
	Group    string                `json:"group"`
	State    string                `json:"state" enum:"running,done,cancelled,failed"`
	By       string                `json:"by"`
	Problem  string                `json:"problem,omitempty" doc:"The last error."`
	Waiting  string                `json:"waiting,omitempty" doc:"Why a shard cannot go on at the moment."`
	Warning  string                `json:"warning,omitempty" doc:"In the answer to the request: why the group's consumers do not get the copies."`
	Request  ResendRequest         `json:"request"`
	AsOf     string                `json:"as_of" doc:"Limits a later request to the dead letters that this one has seen."`
	Total    int64                 `json:"total" doc:"The group's dead letters in the requested state at the start, or the number of selected ones."`
	Examined int64                 `json:"examined" doc:"How many of them were sent or passed over."`
	Sent     int64                 `json:"sent" doc:"In a dry run, how many would be."`
	Failed   int64                 `json:"failed"`
	Routes   []letters.ResendRoute `json:"routes,omitempty" doc:"The retry topics that have the copies, for up to 16 topics."`
	Started  time.Time             `json:"started"`
}

// resendJob is the record of a resend.
type resendJob struct {
	Resend
	// From and Until are those of the request, with ages turned into times.
	From  string `json:"from"`
	Until string `json:"until,omitempty"`
	// Positions has the selected letters by shard, in place of Request.Letters: repeating a shard's name for each letter could exceed a record's size.
	Positions map[string][]int64 `json:"positions,omitempty"`
	// Shards has what each shard has reported last. The shard's own record may be one step ahead.
	Shards map[string]letters.Progress `json:"shards,omitempty"`
}

// newResendJob makes the record of a resend. pinned is its selection as [pin] returns it.
func newResendJob(r Resend, pinned DeadLetterSelection) resendJob {
	j := resendJob{Resend: r, From: pinned.From, Until: pinned.Until, Positions: map[string][]int64{}}
	j.Request.Letters = nil
	for _, ref := range pinned.Letters {
		j.Positions[ref.Shard] = append(j.Positions[ref.Shard], ref.Position)
	}
	return j
}

// shown returns the resend with its whole request.
func (j *resendJob) shown() Resend {
	r := j.Resend
	for _, shard := range slices.Sorted(maps.Keys(j.Positions)) {
		for _, position := range j.Positions[shard] {
			r.Request.Letters = append(r.Request.Letters, manage.Ref{Shard: shard, Position: position})
		}
	}
	return r
}

// resendTable has the resends that run, and the last ones that have ended, by ID.
const resendTable records.Table[resendJob] = "resends"

var resendOp = manage.Define("resend", func(ctx context.Context, s manage.Shard, in manage.Named[int64]) (topic string, _ error) {
	return s.Admin(s.Caller).Resend(ctx, in.Name, message.Position(in.Request))
})

// ResendDeadLetter redelivers one dead letter to its group, whatever the letter's state.
func (m *Service) ResendDeadLetter(ctx context.Context, c *broker.Caller, group string, at manage.Ref) error {
	_, err := resendOp.Admitted(ctx, m.manage, c, admission.Redeliver, admission.Group.Named(group), at.Shard,
		manage.Named[int64]{Name: group, Request: at.Position})
	return err
}

// CanResend reports whether the dead letters of a group have a destination to which the caller may send them.
func (m *Service) CanResend(c *broker.Caller, group string) bool {
	return m.manage.HasGroup(group) || letters.ReturnsToTopics(group) && m.manage.Permits(c, admission.RecoverShard, admission.Shard.Any())
}

// StartResend starts redelivering dead letters to a group; [Service.RunResends] does the work. The resend is audited once, not for each
// message.
func (m *Service) StartResend(ctx context.Context, c *broker.Caller, group string, r ResendRequest) (Resend, error) {
	r.Topic = m.manage.StoredTopic(r.Topic)
	if err := cmp.Or(m.manage.Admit(c, admission.Redeliver, admission.Group.Named(group)),
		m.catalog.Admin(c).AdmitResend(group)); err != nil && !r.DryRun {
		return Resend{}, err
	}
	if r.Rate = cmp.Or(r.Rate, defaultResendRate); r.Rate < 1 || r.Rate > maxResendRate {
		return Resend{}, invalid("rate is %d: it is at least 1, and the limit is %d", r.Rate, maxResendRate)
	}
	s, total, err := m.selectDead(ctx, c, group, r.DeadLetterSelection)
	if err != nil {
		return Resend{}, err
	}
	begun := Resend{Group: group, State: ResendDone, By: c.Actor(), Request: r, AsOf: m.asOfText(s.Before, r.AsOf), Total: total, Started: time.Now().UTC()}
	warning := m.manage.Caveats(ctx, c, group).Resend // it is not stored, because the consumers may change
	if r.DryRun {
		begun.Examined, begun.Warning = total, warning
		begun.Sent, err = m.countDead(ctx, c, s, r.DeadLetterSelection, total)
		return begun, err
	}
	if !m.CanResend(c, group) {
		return Resend{}, manage.NoGroup(group)
	}
	begun.ID, begun.State = fmt.Sprintf("%016x", rand.Uint64()), ResendRunning
	r.DeadLetterSelection = pin(s, r.DeadLetterSelection)
	job := newResendJob(begun, r.DeadLetterSelection)
	job.AsOf = s.Before.String() // its ages are pinned, and a leader of release 1.0 would take the time for a shard
	m.startingResend.Lock()
	defer m.startingResend.Unlock()
	changes, err := m.admitResend(group)
	if err == nil {
		err = m.manage.Audit(ctx, c, audit.Change{Action: "resend dead letters", Kind: "group", Name: group, After: r})
	}
	if err == nil {
		err = m.catalog.Records.Write(ctx, append(changes, resendTable.Put(begun.ID, job))...)
	}
	if err != nil {
		return Resend{}, err
	}
	job.AsOf, job.Warning = begun.AsOf, warning
	return job.shown(), nil
}

// admitResend checks the limits for another resend, and returns the changes that forget the oldest ones. REQUIRES: m.startingResend.
func (m *Service) admitResend(group string) (forget []records.Change, _ error) {
	all, running := m.resends(), 0
	for _, r := range slices.Backward(all) {
		switch {
		case r.State == ResendRunning && r.Group == group:
			return nil, &refusal.Error{Reason: refusal.Conflict, Text: "dead letters of group " + group + " are being sent again", Next: "wait for that, or cancel it"}
		case r.State == ResendRunning:
			running++
		case len(all)-len(forget) >= maxResends:
			forget = append(forget, resendTable.Delete(r.ID))
		}
	}
	if running >= maxResending {
		return nil, refusal.New(refusal.Busy, "too many resends are running, the limit is %d", maxResending)
	}
	return forget, nil
}

// resends lists all resends, the newest first.
func (m *Service) resends() []Resend {
	list := []Resend{}
	for row := range resendTable.Ascend(m.catalog.Records, "") {
		list = append(list, row.Value.shown())
	}
	slices.SortStableFunc(list, func(a, b Resend) int { return b.Started.Compare(a.Started) })
	return list
}

// Resends lists the resends of a group, or of all groups for "", the newest first.
func (m *Service) Resends(_ context.Context, c *broker.Caller, group string) ([]Resend, error) {
	if err := m.manage.Admit(c, admission.View, admission.Group.Named(group)); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(m.resends(), func(r Resend) bool { return group != "" && group != r.Group }), nil
}

// Resend returns the progress of a resend.
func (m *Service) Resend(_ context.Context, c *broker.Caller, id string) (Resend, error) {
	row, ok := resendTable.Get(m.catalog.Records, id)
	// A key may have the right to start a resend without the right to view the group.
	if group := admission.Group.Named(row.Value.Group); c.Key == "" || !m.catalog.Permits(c, admission.Redeliver, group) {
		if err := m.manage.Admit(c, admission.View, group); err != nil {
			return Resend{}, err
		}
	}
	if !ok {
		return Resend{}, refusal.New(refusal.NotFound, "there is no resend %.40q: the last %d are kept", id, maxResends)
	}
	return row.Value.shown(), nil
}

// AwaitResend waits until a resend has ended or wait has passed, and returns its progress.
func (m *Service) AwaitResend(ctx context.Context, c *broker.Caller, id string, wait time.Duration) (Resend, error) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		changed := resendTable.Changed(m.catalog.Records)
		r, err := m.Resend(ctx, c, id)
		if err != nil || r.State != ResendRunning {
			return r, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return r, nil
		}
	}
}

// CancelResend stops a resend, unless it has ended. A step in progress is completed and counted.
func (m *Service) CancelResend(ctx context.Context, c *broker.Caller, id string) error {
	r, err := m.Resend(ctx, c, id)
	if err := cmp.Or(m.manage.Admit(c, admission.Redeliver, admission.Group.Named(r.Group)), err); err != nil || r.State != ResendRunning {
		return err
	}
	if err := m.changeResend(ctx, id, func(j *resendJob) { j.end(ResendCancelled) }); err != nil {
		return err
	}
	return m.manage.Audit(ctx, c, audit.Change{Action: "cancel resend", Kind: "group", Name: r.Group, Before: r})
}

// end gives a running resend its final state.
func (j *resendJob) end(state string) {
	if j.State == ResendRunning {
		j.State, j.Waiting = state, ""
	}
}

// changeResend changes the record of a resend, if there is one.
func (m *Service) changeResend(ctx context.Context, id string, change func(*resendJob)) error {
	for {
		row, ok := resendTable.Get(m.catalog.Records, id)
		if !ok {
			return nil
		}
		change(&row.Value)
		if err := m.catalog.Records.Write(ctx, resendTable.Put(id, row.Value).If(row.Version)); !errors.Is(err, records.ErrConflict) {
			return err
		}
	}
}
