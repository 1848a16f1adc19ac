package alarm

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
)

const (
	calmSamples  = 3 // without its condition end an alarm, pending or firing, so that intermittent trouble fires and does not flap
	remindAfter  = 4 * time.Hour
	keepResolved = 24 * time.Hour
	crowded      = 20_000 // the number of alarms above which resolved alarms are dropped immediately
	logLines     = 20     // the most log lines for one sample
)

// watch has the alarms and the outbox in memory during one term of leadership.
type watch struct {
	*Service
	alone   bool // the node knows no leader
	workers sync.WaitGroup
	wake    chan struct{} // wakes the saver
	found   int           // findings in the last sample

	mu        sync.Mutex // guards the following fields and their contents
	alarms    map[key]*tracked
	queues    map[string]*queue // by receiver
	revision  uint64            // counts changes, across leaderships
	attempted uint64            // the revision that the saver has stored, or failed to
	attempt   chan struct{}     // closed when attempted changes
	stored    bool              // changes are saved: this is a cluster, or an alarm has been sent or taken
	refreshed time.Time         // when alarms were last repeated to Alertmanager
	logged    int               // the lines logged for this sample
}

func (s *Service) newWatch() *watch {
	return &watch{Service: s, wake: make(chan struct{}, 1), alarms: map[key]*tracked{}, queues: map[string]*queue{}, attempt: make(chan struct{})}
}

// Lead takes a sample at once and after each interval, raises alarms and delivers the outbox, until ctx ends with the leadership.
func (s *Service) Lead(ctx context.Context, take func(context.Context) *sample.Sample) {
	w := s.load()
	s.leading.Store(w)
	defer s.leading.Store(nil)
	w.workers.Go(func() { w.runSaver(ctx) })
	w.run(ctx, take)
}

// RunLeaderless is like Lead, for a node that knows no leader and may be the only node able to notify. It raises only no-leader and disk-full, and
// stores nothing.
func (s *Service) RunLeaderless(ctx context.Context, take func(context.Context) *sample.Sample) {
	select {
	case <-ctx.Done(): // an ordinary election
	case <-time.After(s.opts.Interval):
		w := s.newWatch()
		w.alone = true
		w.run(ctx, take)
	}
}

func (w *watch) run(ctx context.Context, take func(context.Context) *sample.Sample) {
	defer w.workers.Wait()
	tick := time.NewTicker(w.opts.Interval)
	defer tick.Stop()
	for {
		s := take(ctx)
		if ctx.Err() == nil {
			w.evaluate(s)
			w.dispatch(ctx)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (w *watch) find(s *sample.Sample) map[key]*finding {
	fs := findings{rules: w.ruleSet(), owner: w.opts.Owner, delay: w.opts.Delay, held: w.isHeld, found: make(map[key]*finding, w.found)}
	fs.examine(s)
	for _, e := range w.opts.Expiring() {
		fs.expiring(e)
	}
	for _, subscription := range w.opts.Subscriptions() {
		fs.subscription(subscription)
	}
	for row := range importing.Imports.Ascend(w.records, "") {
		fs.imported(&row.Value, w.records.Now())
	}
	if status, age, ok := backups.Read(w.records); ok {
		fs.backup(w.opts.Broker.Config().Name, status.Newest, age)
	}
	w.examineApplications(&fs, s)
	for _, b := range w.backlogs() {
		fs.check(ReceiverFailing, b.Receiver, oneIf(b.Error != "")).say("Receiver %s fails (%d waiting): %s", b.Receiver, b.Waiting, b.Error)
	}
	if w.alone {
		maps.DeleteFunc(fs.found, func(k key, _ *finding) bool { return k.kind != NoLeader && k.kind != DiskFull && k.kind != Spooled })
	}
	w.found = len(fs.found)
	return fs.found
}

func (w *watch) isHeld(group string) bool {
	g, exists := w.opts.Broker.Group(group)
	return exists && breaker.Held(&g)
}

// audience is what notifications need from the records. It is read once for each sample.
type audience struct {
	route         func(owner string) []Receiver
	alertmanagers map[string]bool
	link          string
	environment   string
}

// evaluate updates the alarms from a sample, and adds notifications to the outbox.
func (w *watch) evaluate(s *sample.Sample) {
	found, quiet, now := w.find(s), w.activeSilences(), time.Now()
	to := &audience{route: w.router(), alertmanagers: w.alertmanagers(), link: w.link(), environment: w.environment()}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.logged = 0
	for _, a := range w.alarms {
		if !hidden(s, &a.Alarm) && !awaitsSync(s, a, now) && !isUnfinished(s, &a.Alarm) {
			a.misses++
		}
	}
	for k, f := range found {
		w.raise(k, f, now)
	}
	refresh := now.Sub(w.refreshed) >= notify.Refresh
	if refresh {
		w.refreshed = now
	}
	for k, a := range w.alarms {
		switch {
		case a.State == Pending && a.misses >= calmSamples, a.State == Resolved && (now.Sub(a.ResolvedAt) > keepResolved || len(w.alarms) > crowded && a.Event == 0):
			delete(w.alarms, k)
			if a.Revision != 0 {
				w.change()
			}
		case a.State == Firing && a.misses >= calmSamples && !w.keepIfLost(s, a):
			if a.Kind == Expiry && a.Event != 0 && w.records.Now().UnixMilli() >= a.Event { // it has expired, which is no recovery
				a.Told = nil
			}
			w.resolve(a, to.link, now)
		case a.State == Firing && silencedUntil(quiet, &a.Alarm).IsZero():
			w.announce(a, to, now)
			if a.Kind == ApplicationDecided { // news, not a condition: no resolution is sent
				a.Told = nil
				w.resolve(a, to.link, now)
			}
		}
		if refresh && a.State == Firing {
			w.refresh(a, to)
		}
	}
	if w.logged > logLines {
		w.opts.Log.Warn("more has happened to alarms than is logged: see metaq alarm list", "lines_left_out", w.logged-logLines)
	}
}

// hidden reports whether a sample lacks the data to tell if an alarm has ended.
func hidden(s *sample.Sample, a *Alarm) bool {
	switch a.SubjectKind {
	case ofGroup, ofLimit, ofBinding, ofCapacity:
		return len(s.Missing) > 0
	case ofShard:
		return slices.Contains(s.Missing, a.Subject)
	case ofNode:
		return s.Down[a.Subject] != ""
	}
	return a.Kind == DeclarationExceeded && len(s.Missing) > 0
}

// awaitsSync reports whether a node whose syncs were recently slow has made no sync since, so that the state of its disk is unknown.
func awaitsSync(s *sample.Sample, a *tracked, now time.Time) bool {
	return a.Kind == SlowSync && now.Sub(a.lastSeen) < sample.Recent &&
		!slices.ContainsFunc(s.Replicas, func(r sample.Replica) bool { return r.Node == a.Subject && r.Sync > 0 })
}

// The following methods require w.mu.

func (w *watch) raise(k key, f *finding, now time.Time) {
	a := w.alarms[k]
	switch {
	case a == nil:
		a = &tracked{Alarm: Alarm{State: Resolved}}
		w.alarms[k] = a
	case f.old && f.event <= a.Event:
		return
	}
	if a.State == Resolved {
		a.Alarm = Alarm{ID: k.id(), Kind: k.kind, SubjectKind: k.kind.info().SubjectKind, Subject: k.subject, State: Pending, Since: now}
	}
	a.Value, a.Summary, a.Topic, a.Owner, a.misses = f.value, f.summary, f.topic, f.owner, 0
	a.Threshold, a.Severity, a.lastSeen, a.Text = f.rule.Threshold, f.rule.Severity, now, f.text
	if a.State == Firing && a.Version != f.version { // a reminder is due at once
		a.FiredAt, a.ToldAt, a.TakenBy, a.Revision = now, time.Time{}, "", w.change()
	}
	a.Version, a.users, a.Lost = f.version, f.users, false
	if a.State == Pending && now.Sub(a.Since) >= time.Duration(f.rule.ForSeconds)*time.Second {
		a.State, a.FiredAt, a.ToldAt, a.Revision = Firing, now, now, w.change()
		w.log().Warn("an alarm fires", "event", "alarm-firing", "alarm", a.ID, "summary", a.Summary, "do", k.kind.info().Next)
	}
	if a.State == Firing {
		a.Event = f.event
	}
}

func (w *watch) resolve(a *tracked, link string, now time.Time) {
	a.State, a.ResolvedAt, a.Revision = Resolved, now, w.change()
	for _, name := range a.Told {
		w.enqueue(name, a, link, false)
	}
	a.Told, a.Labels = nil, nil
	w.log().Info("an alarm is resolved", "event", "alarm-resolved", "alarm", a.ID, "subject", a.Subject)
}

// announce enqueues a firing alarm for the receivers that have not been notified, or are due a reminder.
func (w *watch) announce(a *tracked, to *audience, now time.Time) {
	remind := a.TakenBy == "" && now.Sub(a.ToldAt) >= remindAfter
	for _, r := range a.recipients(to.route) {
		switch told := slices.Contains(a.Told, r.Name); {
		case r.OnlyCritical && a.Severity != Critical:
		case !told || remind:
			if !told && r.Channel == notify.Alertmanager {
				a.pinLabels(r.Name, to.environment)
			}
			if !w.enqueue(r.Name, a, to.link, false) {
				continue
			}
			a.ToldAt, a.Revision = now, w.change()
			if !told {
				a.Told = append(slices.Clip(a.Told), r.Name)
			}
		}
	}
}

// log is the logger for one more line about this sample.
func (w *watch) log() *slog.Logger {
	if w.logged++; w.logged > logLines {
		return slog.New(slog.DiscardHandler)
	}
	return w.opts.Log
}
