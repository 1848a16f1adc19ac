package approval

import (
	"cmp"
	"context"
	"time"

	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
)

const trials = records.Table[trial]("trials")

const (
	sweepEvery = time.Minute
	closedDays = 90 // days to keep a rejected or ended application; it also stays as long as its topic or group exists
)

// trial is the record of a topic or group without an application, which expires unless it is adopted.
type trial struct {
	Resource
	Warned bool `json:"warned,omitempty"`
}

// Run reconciles the grants once in each leadership of this node, and sweeps while it leads, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	tick := time.NewTicker(sweepEvery)
	defer tick.Stop()
	leader, reconciled := s.b.Leader(), false
	for {
		if leader.Here && !reconciled {
			err := s.exclusively(func() error { return s.reconcile(ctx) })
			s.report(ctx, err)
			reconciled = err == nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-leader.Changed:
			leader, reconciled = s.b.Leader(), false
		case <-tick.C:
			if s.b.Leader().Here {
				s.report(ctx, s.Sweep(ctx))
			}
		}
	}
}

func (s *Service) report(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		s.opts.Log.Warn("trials and applications are not up to date; that is tried again in a minute", "error", err)
	}
}

// Sweep warns about resources that expire soon, and ends those that have expired. A warning that begins late still lasts its full period.
// Sweep continues after a failure, and returns the first error.
func (s *Service) Sweep(ctx context.Context) error {
	err := s.exclusively(func() error { return s.trackTrials(ctx) })
	for r := range trials.Ascend(s.records, "") {
		if r.Value.Warned && ctx.Err() == nil {
			err = cmp.Or(err, s.exclusively(func() error { return s.endTrial(ctx, r.Key) }))
		}
	}
	for r := range applications.Ascend(s.records, "") {
		if (!r.Value.Expires.IsZero() || !r.Value.live() || s.orphaned(&r.Value)) && ctx.Err() == nil {
			err = cmp.Or(err, s.exclusively(func() error { return s.expireIfDue(ctx, r.Key) }))
		}
	}
	return err
}

// trackTrials starts trials for new resources, drops the trials of deleted resources, and starts warnings. REQUIRES: changing.
func (s *Service) trackTrials(ctx context.Context) error {
	e, now := s.Environment(), s.records.Now()
	horizon, current := now.AddDate(0, 0, e.WarnDays), map[string]bool{}
	var changes []records.Change
	for _, kind := range []Kind{Group, Topic} {
		if e.Mode != Trial {
			break
		}
		for _, name := range s.unowned(kind, "") {
			old, known := trials.Get(s.records, kind.key(name))
			t := old.Value
			if !known {
				t.Resource = Resource{Kind: kind, Name: name, Expires: now.AddDate(0, 0, e.TrialDays)}
			}
			if !t.Warned && !t.Expires.After(horizon) {
				t.Warned, t.Expires = true, horizon
			}
			current[old.Key] = true
			if t != old.Value {
				changes = append(changes, trials.Put(old.Key, t))
			}
		}
	}
	for r := range trials.Ascend(s.records, "") {
		if !current[r.Key] {
			changes = append(changes, trials.Delete(r.Key))
		}
	}
	return s.records.WriteAll(ctx, changes...)
}

// endTrial deletes a topic or group whose trial has expired. REQUIRES: changing.
func (s *Service) endTrial(ctx context.Context, key string) error {
	r, _ := trials.Get(s.records, key)
	t := r.Value
	if !t.Warned || !s.records.Past(t.Expires) || s.Environment().Mode != Trial {
		return nil
	}
	// The record goes first: that fails if an adoption has come between, and after a crash there is merely a new trial.
	change := audit.Change{Action: "expire", Kind: string(t.Kind), Name: t.Name, Before: t.Resource}
	if err := s.b.Audit.Record(ctx, onBehalfOf(""), change, trials.Delete(key).If(r.Version)); err != nil {
		return err
	}
	return s.remove(ctx, t.Kind, t.Name)
}

// expireIfDue applies the time-based state changes, such as expiry, to an application. REQUIRES: changing.
func (s *Service) expireIfDue(ctx context.Context, key string) error {
	old, ok := applications.Get(s.records, key)
	a, now := withRights(old.Value), s.records.Now()
	switch horizon := now.AddDate(0, 0, s.Environment().WarnDays); {
	case ok && !a.live() && s.records.Past(a.Updated.AddDate(0, 0, closedDays)) && !s.exists(a.Kind, a.Name):
		changes := []records.Change{applications.Delete(key).If(old.Version)}
		if a.Kind != Subscription {
			changes = append(changes, a.Kind.permits().Delete(a.Name))
		}
		if a.Kind == Group {
			changes = append(changes, broadcastBans.Delete(a.Name))
		}
		return s.records.Write(ctx, changes...)
	case s.orphaned(&a):
		a.end()
		return s.save(ctx, onBehalfOf(""), "end", old, &a)
	case a.Expires.IsZero():
	case !a.Warned && !a.Expires.After(horizon):
		a.Warned, a.Expires = true, horizon
		return s.records.Write(ctx, applications.Put(key, a).If(old.Version))
	case s.records.Past(a.Expires):
		a.end()
		return s.save(ctx, onBehalfOf(""), "expire", old, &a)
	}
	return nil
}

// Expiring lists the resources that expire soon unless they are adopted (if they have no owner) or renewed.
func (s *Service) Expiring() (list []Resource) {
	for r := range trials.Ascend(s.records, "") {
		if r.Value.Warned {
			list = append(list, r.Value.Resource)
		}
	}
	for r := range applications.Ascend(s.records, "") {
		if a := &r.Value; a.Warned {
			list = append(list, Resource{a.Kind, a.Name, s.Owner(a.Kind, a.Name), a.Expires})
		}
	}
	return list
}
