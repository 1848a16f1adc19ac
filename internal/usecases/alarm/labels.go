package alarm

import (
	"maps"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
)

const policies = records.Table[admission.Policy](admission.Policies)

// environment returns the name of the environment, or "" if none is set.
func (s *Service) environment() string {
	for row := range policies.Ascend(s.records, "") {
		if row.Value.Environment != "" {
			return row.Value.Environment
		}
	}
	return ""
}

// alertmanagers returns the names of the receivers with that channel.
func (s *Service) alertmanagers() map[string]bool {
	names := map[string]bool{}
	for row := range receivers.Ascend(s.records, "") {
		if row.Value.Channel == notify.Alertmanager {
			names[row.Key] = true
		}
	}
	return names
}

// pinLabels fixes the labels by which an Alertmanager knows the alarm until it is resolved. REQUIRES: watch.mu.
func (a *tracked) pinLabels(receiver, environment string) {
	labels := map[string]*notify.Labels{receiver: {Environment: environment, Severity: a.Severity, Owner: a.Owner}}
	maps.Copy(labels, a.Labels)
	a.Labels = labels
}

// refresh repeats a firing alarm to the Alertmanagers that know of it, which would otherwise announce its end. Silences, and a change of the
// owner or the severity, do not stop that. REQUIRES: w.mu.
func (w *watch) refresh(a *tracked, to *audience) {
	for _, name := range a.Told {
		if !to.alertmanagers[name] {
			continue
		}
		if a.Labels[name] == nil { // an older release has told it, without the environment
			a.pinLabels(name, "")
			a.Revision = w.change()
		}
		w.enqueue(name, a, to.link, true)
	}
}
