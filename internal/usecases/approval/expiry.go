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
	closedDays = 90 // for which a rejected or ended application is kept, and then for as long as its topic or group
)

// trial is something that nobody has adopted.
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

// Sweep warns of what expires soon, and ends what has expired. A warning that begins late still has its full time.
// One failure does not hold up the rest; the first is returned.
func (s *Service) Sweep(ctx context.Context) error {
	err := s.exclusively(func() error { return s.trackTrials(ctx) })
	for r := range trials.Ascend(s.records, "") {
		if r.Value.Warned && ctx.Err() == nil {
			err = cmp.Or(err, s.exclusively(func() error { return s.endTrial(ctx, r.Key) }))
		}
	}
	for r := range applications.Ascend(s.records, "") {
		if (!r.Value.Expires.IsZero() || !r.Value.live() || s.orphaned(&r.Value)) && ctx.Err() == nil {
			err = cmp.Or(err, s.exclusively(func() error { return s.age(ctx, r.Key) }))
		}
	}
	return err
}

// trackTrials begins a trial for all that is new, forgets those of what is gone, and begins warnings. REQUIRES: changing.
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

// endTrial deletes something if its time is over. REQUIRES: changing.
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

// age does to an application what time does. REQUIRES: changing.
func (s *Service) age(ctx context.Context, key string) error {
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

// Expiring lists what expires soon unless it is adopted (it has no owner) or renewed.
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
