package deadletters

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

const (
	stepsPerSecond = 10
	stepBytes      = 1 << 20     // of the bodies in a step; one letter is taken in any case
	resendPause    = time.Second // before a step is tried again
)

// resendStep asks a shard for the next step of a resend.
type resendStep struct {
	Group string
	Scan  *browse.Scan
	Known letters.Progress
}

// resendStepOp may run any number of times: it continues from the progress in the shard's own log.
var resendStepOp = manage.Define("resend-step", func(ctx context.Context, s manage.Shard, in resendStep) (letters.Progress, error) {
	if err := in.Scan.Check(); err != nil {
		return in.Known, err
	}
	step := retries.Step{After: s.Admin(s.Caller).Letters().Progress(in.Group, in.Known), State: in.Scan.OnlyState()}
	if step.After.Done {
		return step.After, nil
	}
	q, size := *in.Scan, 0
	if step.After.Next > 0 {
		q.At = manage.Cursor{s.Name: {int64(step.After.Next)}}
	}
	res, err := q.Read(ctx, s, nil, func(r *message.Record, _ letters.State) bool {
		step.Positions, size = append(step.Positions, r.Position), size+len(r.Body)
		return len(step.Positions) < q.PageSize() && size < stepBytes
	})
	if err != nil {
		return step.After, err
	}
	step.Next, step.Done, step.Examined = res.Next, !res.More, int64(res.Examined)
	return s.Admin(s.Caller).ResendStep(ctx, in.Group, step)
})

// RunResends runs the resends whenever this node leads the control shard, until ctx ends.
func (m *Service) RunResends(ctx context.Context) error {
	for ctx.Err() == nil {
		l := m.catalog.Leader()
		if l.Here {
			m.leadResends(m.catalog.InTerm(ctx, l.Term), l.Changed)
		}
		select {
		case <-ctx.Done():
		case <-l.Changed:
		}
	}
	return nil
}

// leadResends starts a goroutine for each running resend, until ctx or the leadership ends.
func (m *Service) leadResends(ctx context.Context, deposed <-chan struct{}) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	for started := map[string]bool{}; ; {
		changed, now := resendTable.Changed(m.catalog.Records), map[string]bool{}
		for row := range resendTable.Ascend(m.catalog.Records, "") {
			if row.Value.State != ResendRunning {
				continue
			}
			now[row.Key] = true
			if !started[row.Key] {
				running.Go(func() { m.runResend(ctx, row.Key) })
			}
		}
		started = now
		select {
		case <-changed:
		case <-deposed:
			return
		case <-ctx.Done():
			return
		}
	}
}

// runResend runs steps on the shards round-robin, until the resend or ctx ends. A shard without a leader does not delay the others.
func (m *Service) runResend(ctx context.Context, id string) {
	for round, stalled := 0, 0; ctx.Err() == nil; round++ {
		row, _ := resendTable.Get(m.catalog.Records, id)
		job, began := row.Value, time.Now()
		if job.State != ResendRunning {
			return
		}
		change, pending, err := m.stepResend(ctx, &job, round)
		if ctx.Err() != nil {
			return
		}
		sent := job.Sent
		change(&job)
		if job.State != ResendRunning || err == nil || job.Waiting != row.Value.Waiting {
			err = errors.Join(err, m.changeResend(ctx, id, change))
		}
		pause := time.Duration(job.Sent-sent)*time.Second/time.Duration(job.Request.Rate) - time.Since(began)
		stalled++
		if err == nil {
			stalled = 0
		} else if stalled >= pending {
			pause, stalled = resendPause, 0
		}
		if job.State == ResendRunning || err != nil {
			period.Sleep(ctx, pause)
		}
	}
}

// stepResend takes a step in one of the pending shards. It returns the change for the resend's record, and an error if the step has to be tried again.
func (m *Service) stepResend(ctx context.Context, job *resendJob, round int) (change func(*resendJob), pending int, _ error) {
	itself := &broker.Caller{Identity: broker.Identity{Protocol: admission.Server, Role: broker.Operator}} // the request was admitted at its start
	selection := job.shown().Request.DeadLetterSelection
	selection.From, selection.Until, selection.AsOf = job.From, job.Until, job.AsOf
	s, err := m.deadScan(itself, job.Group, DeadLetterQuery{DeadLetterFilter: selection.DeadLetterFilter})
	if err != nil {
		return failResend(err), 0, nil
	}
	s.Letters, s.Limit = selection.Letters, max(job.Request.Rate/stepsPerSecond, 1)
	shards := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Before)), func(name string) bool { return job.Shards[name].Done })
	if len(shards) == 0 {
		return (*resendJob).finish, 0, nil
	}
	shard := shards[round%len(shards)]
	known := job.Shards[shard]
	known.Resend = job.ID
	progress, err := resendStepOp.On(ctx, m.manage, itself, shard, resendStep{job.Group, s, known})
	switch {
	case err == nil:
		return func(j *resendJob) {
			j.record(shard, progress)
			if progress.Done && len(shards) == 1 {
				j.finish()
			}
		}, len(shards), nil
	case refusal.Is(err, refusal.Unavailable, refusal.NotLeading, refusal.Busy), errors.Is(err, context.DeadlineExceeded):
		return func(j *resendJob) {
			if j.State == ResendRunning && j.Waiting == "" {
				j.Waiting = shard + ": " + err.Error()
			}
		}, len(shards), err
	}
	return failResend(err), 0, nil
}

func failResend(err error) func(*resendJob) {
	return func(j *resendJob) {
		j.end(ResendFailed)
		j.Problem = err.Error()
	}
}

func (j *resendJob) finish() {
	if j.State != ResendRunning {
		return
	}
	j.end(ResendDone)
	j.Examined = j.Total
	if left := j.Total - j.Sent - j.Failed; len(j.Positions) > 0 && left > 0 {
		j.Failed += left
		j.Problem = fmt.Sprintf("%d of the selected dead letters do not exist, or do not have the requested state or match the filter", left)
	}
}

// record adds what a shard has done since its last report. It copies what it changes: readers share the record.
func (j *resendJob) record(shard string, p letters.Progress) {
	before := j.Shards[shard]
	j.Examined, j.Sent, j.Failed = min(j.Examined+p.Examined-before.Examined, j.Total), j.Sent+p.Sent-before.Sent, j.Failed+p.Failed-before.Failed
	if p.Failed > before.Failed {
		j.Problem = p.Problem
	}
	if strings.HasPrefix(j.Waiting, shard+": ") {
		j.Waiting = ""
	}
	for _, route := range p.Routes {
		if len(j.Routes) < retries.MaxRoutes && !slices.Contains(j.Routes, route) {
			j.Routes = append(slices.Clip(j.Routes), route)
		}
	}
	p.Resend, p.Problem, p.Routes = "", "", nil
	shards := map[string]letters.Progress{}
	maps.Copy(shards, j.Shards)
	shards[shard], j.Shards = p, shards
}
