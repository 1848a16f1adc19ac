package approval

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
)

const (
	environments   = records.Table[Environment]("environment")
	policies       = records.Table[admission.Policy](admission.Policies)
	environmentKey = "environment" // in both

	maxDays         = 3660
	maxLimitPercent = 10_000
	maxProducerName = 255 // bytes
)

// The modes of an environment.
const (
	Open       = "open"       // no application is needed
	Trial      = "trial"      // topics and groups expire unless they are adopted
	Controlled = "controlled" // nothing is used before it is approved
)

// Environment is the server's policy for creating topics and groups: its mode and its approval rules.
type Environment struct {
	Name         string `json:"name,omitempty" doc:"Like production; default: the mode."`
	Mode         string `json:"mode" enum:"open,trial,controlled"`
	URL          string `json:"url,omitempty" doc:"At which people reach this server, for the link in a refusal; default: the setting external-url, or the broker's address."`
	TrialDays    int    `json:"trial_days,omitempty" doc:"How long a trial keeps what nobody adopts; default 30."`
	WarnDays     int    `json:"warn_days,omitempty" doc:"How long before an expiry the alarm fires; default 7, or half of a shorter time."`
	TermDays     int    `json:"term_days,omitempty" doc:"How long an approval lasts unless it is renewed; default: for ever."`
	LimitPercent int    `json:"limit_percent,omitempty" doc:"An approval limits a topic's messages a second to this percentage of its declared rate, from 100; default: no limit."`
	Rules        []Rule `json:"rules,omitzero" doc:"If absent, the default rules."`

	Production *bool `json:"production,omitempty" doc:"Whether the console shows it in the colour of production; default: if it is controlled, or its name begins with prod."`
}

// IsProduction reports whether the environment is marked as production.
func (e *Environment) IsProduction() bool {
	if e.Production != nil {
		return *e.Production
	}
	return e.Mode == Controlled || strings.HasPrefix(strings.ToLower(e.Name), "prod")
}

// Checked validates the environment, and returns it with defaults filled in.
func (e Environment) Checked() (Environment, error) {
	if e.Mode = strings.ToLower(e.Mode); !slices.Contains([]string{Open, Trial, Controlled}, e.Mode) {
		return e, invalid("mode is %.100q; open, trial and controlled are possible", e.Mode)
	}
	e.Name, e.TrialDays = cmp.Or(e.Name, e.Mode), cmp.Or(e.TrialDays, 30)
	shortest := cmp.Or(e.TermDays, maxDays)
	if e.Mode == Trial {
		shortest = min(shortest, e.TrialDays)
	}
	e.WarnDays = cmp.Or(e.WarnDays, min(7, (shortest+1)/2))
	if err := cmp.Or(
		checkText("name", &e.Name, 1, maxName), checkText("url", &e.URL, 0, 200), checkNumber("trial_days", e.TrialDays, 1, maxDays),
		checkNumber("term_days", e.TermDays, 0, maxDays), checkNumber("warn_days", e.WarnDays, 1, shortest),
		checkNumber("the number of rules", len(e.Rules), 0, maxRules),
	); err != nil {
		return e, err
	}
	if e.LimitPercent != 0 {
		if err := checkNumber("limit_percent", e.LimitPercent, 100, maxLimitPercent); err != nil {
			return e, err
		}
	}
	e.URL = strings.TrimSuffix(strings.TrimRight(e.URL, "/"), "/console")
	if u, err := url.Parse(e.URL); e.URL != "" && (err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.ContainsAny(e.URL, "@?# ")) {
		return e, invalid("url is not like https://mq.example.com, without a login or a query")
	}
	if e.Rules == nil {
		e.Rules = defaultRules
	}
	e.Rules = slices.Clone(e.Rules)
	for i := range e.Rules {
		if err := e.Rules[i].check(); err != nil {
			return e, invalid("rule %d (%.64q): %v", i+1, e.Rules[i].Name, err)
		}
	}
	return e, nil
}

// Environment returns the current environment, which is open until another is set. The caller must not modify its rules.
func (s *Service) Environment() Environment {
	if r, ok := environments.Get(s.records, environmentKey); ok {
		return r.Value
	}
	e, _ := Environment{Mode: Open}.Checked() // which is valid
	return e
}

// SetEnvironment replaces the environment. Resources in use keep working: when the environment becomes controlled, connected producer
// groups get permits.
func (s *Service) SetEnvironment(ctx context.Context, c *broker.Caller, e Environment) (Environment, error) {
	e, err := e.Checked()
	if err := cmp.Or(s.b.Admit(c, admission.Configure, admission.Cluster.Any()), err); err != nil {
		return e, err
	}
	var old Environment
	err = s.exclusively(func() error {
		old = s.Environment()
		if err := s.prepare(ctx, old.Mode, e.Mode); err != nil {
			return err
		}
		return s.b.Audit.Record(ctx, c, audit.Change{Action: "update", Kind: "environment", Name: e.Name, Before: old, After: e}, environments.Put(environmentKey, e),
			policies.Put(environmentKey, admission.Policy{Environment: e.Name, Controlled: e.Mode == Controlled, URL: cmp.Or(e.URL, s.opts.URL())}))
	})
	if err != nil {
		return e, err
	}
	s.opts.Settle(ctx)
	if old.Mode != Controlled && e.Mode == Controlled { // producers may have connected while the shards copied the mode
		if err := s.exclusively(func() error { return s.permitConnectedProducers(ctx) }); err != nil {
			s.opts.Log.Warn("producer groups that connected during the change of the mode may need an application", "error", err)
		}
		s.opts.Settle(ctx)
	}
	s.report(ctx, s.exclusively(func() error { return s.trackTrials(ctx) }))
	return e, nil
}

// prepare stores what has to be there before the mode changes.
func (s *Service) prepare(ctx context.Context, from, to string) error {
	if from != Trial && to == Trial {
		return s.trackTrials(ctx) // forgets what an earlier trial may have left
	}
	if from == Controlled || to != Controlled {
		return nil
	}
	changes := s.presentBans()
	for _, kind := range []Kind{Topic, Group} {
		for permit := range kind.permits().Ascend(s.records, "") {
			if !permit.Value && s.exists(kind, permit.Key) && !s.revoked(kind, permit.Key) { // its application has ended, but it was usable until now
				changes = append(changes, kind.permits().Delete(permit.Key))
			}
		}
	}
	if err := s.permitConnectedProducers(ctx); err != nil {
		return err
	}
	return s.records.WriteAll(ctx, changes...)
}

// revoked reports whether an operator has ended the application for a name.
func (s *Service) revoked(kind Kind, name string) bool {
	r, _ := applications.Get(s.records, kind.key(name))
	return r.Value.Revoked
}

// permitConnectedProducers gives permits to the producer groups that are connected to any shard. REQUIRES: changing.
func (s *Service) permitConnectedProducers(ctx context.Context) error {
	if s.opts.Producers == nil {
		return nil
	}
	names, err := s.opts.Producers(ctx)
	if err != nil {
		return err
	}
	slices.Sort(names)
	var changes []records.Change
	for _, name := range slices.Compact(names) { // also names that nobody could apply for: sends do not check them
		if len(name) <= maxProducerName && utf8.ValidString(name) && !s.exists(Producer, name) && !s.reserved(Producer, name) && !s.revoked(Producer, name) {
			changes = append(changes, Producer.permits().Put(name, true))
		}
	}
	return s.records.WriteAll(ctx, changes...)
}
