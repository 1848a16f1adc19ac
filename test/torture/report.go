package torture

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Report is the result of a run.
type Report struct {
	Violations []string
	Digest     uint32         // of the history
	Events     map[string]int // by kind
	// Reached counts the successes of each feature, the faults, and the overlaps of a fault and an operation.
	Reached  map[string]int
	Coverage Coverage
}

const pairSeparator = " + "

// pair names the overlap of a fault and an operation.
func pair(fault, operation string) string { return fault + pairSeparator + operation }

func (r *run) report() Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	report := Report{Violations: r.violations, Digest: r.digest(), Events: map[string]int{}, Reached: map[string]int{}, Coverage: r.coverage}
	for _, e := range r.events {
		report.Events[string(e.kind)]++
		if e.outcome == succeeded && slices.Contains([]eventKind{sent, handled, operation, fault, calm}, e.kind) {
			report.Reached[e.feature]++
		}
	}
	for _, f := range r.disturbances {
		for _, o := range r.disturbances {
			if f.kind == fault && o.kind == operation && o.overlaps(f.start, f.end) {
				report.Reached[pair(f.feature, o.feature)]++
			}
		}
	}
	return report
}

// violation is a broken promise.
type violation struct {
	rule, text string
	group      *group     // whose events matter; nil: those of all groups
	messages   []*message // whose events matter
	pending    bool       // the cluster may still keep the promise
}

// fail ends the run with a violation that an actor has seen by itself.
func (r *run) fail(rule string, m *message, format string, args ...any) {
	v := violation{rule: rule, text: fmt.Sprintf(format, args...)}
	if m != nil {
		v.messages = []*message{m}
	}
	r.abort(v)
}

// maxViolations is how many violations of one check are reported.
const maxViolations = 3

// abort reports only the first call's violations: later ones would be effects of the end of the run.
func (r *run) abort(violations ...violation) {
	r.locked(func() {
		if r.violations != nil {
			return
		}
		for _, v := range violations[:min(len(violations), maxViolations)] {
			r.violations = append(r.violations, r.explain(v))
			r.log("VIOLATION %s: %s", v.rule, v.text)
		}
	})
	r.cancel()
}

// Limits of an explanation.
const (
	maxExplainedEvents = 30
	explainedLead      = 20 * time.Second // before the first event of a message
)

// explain lists the events of a violation's messages, and the faults and operations around them.
func (h *history) explain(v violation) string {
	var events []*event
	from, to := h.now()-Patience-time.Minute, h.now()
	for _, m := range v.messages {
		for _, e := range m.events {
			if e.group == nil || e.group == v.group || v.group == nil && e.kind == delivered {
				events = append(events, e)
			}
		}
	}
	byTime := func(a, b *event) int { return cmp.Compare(a.time(), b.time()) }
	if len(events) > 0 {
		slices.SortStableFunc(events, byTime)
		events = events[:min(len(events), maxExplainedEvents)]
		from = events[0].time() - explainedLead
		to = events[0].end
		for _, e := range events {
			if e.actor != auditorName {
				to = max(to, e.end)
			}
		}
		if v.pending {
			to += explainedLead
		}
	}
	matters := func(e *event) bool {
		if e.group != nil {
			return v.group != nil && e.group.name == v.group.name
		}
		return e.topic == nil || v.messages == nil || e.topic == v.messages[0].topic
	}
	limit := len(events) + maxExplainedEvents
	for _, e := range h.disturbances {
		if len(events) < limit && e.overlaps(from, to) && matters(e) {
			events = append(events, e)
		}
	}
	slices.SortStableFunc(events, byTime)
	var text strings.Builder
	fmt.Fprintf(&text, "%s: %s", v.rule, v.text)
	for _, e := range events {
		fmt.Fprintf(&text, "\n%s", e)
	}
	return text.String()
}
