package approval

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

const (
	maxRules    = 50
	maxRuleText = 300 // bytes of a pattern or a hint
)

// Outcomes for an application that fails a rule.
const (
	refuse = "refuse"
	review = "review"
)

// The checks that do not compare a number with a limit.
const (
	checkName     = "name"
	checkOwner    = "owner-exists"
	checkManual   = "manual"
	checkAdoption = "adoption"
)

// Rule is a condition for approval without a reviewer.
type Rule struct {
	Name      string `json:"name,omitempty" doc:"How refusals name it; default: the check."`
	Check     string `json:"check" enum:"name,owner-exists,manual,adoption,quota,rate,message-bytes,members,queues,retention-hours,broadcast-cost"`
	Kind      Kind   `json:"kind,omitempty" enum:"topic,group,producer,subscription" doc:"Default: all."`
	Pattern   string `json:"pattern,omitempty" doc:"For the check name: a regular expression (RE2) for the whole name."`
	Max       int64  `json:"max,omitempty" doc:"For checks of a number: the most that passes."`
	Otherwise string `json:"otherwise,omitempty" enum:"refuse,review" doc:"Default: review."`
	Hint      string `json:"hint,omitempty" doc:"Is told with what would pass."`
}

var defaultRules = []Rule{
	{Check: checkOwner, Otherwise: refuse}, {Check: "quota", Max: 100}, {Check: "rate", Max: 10_000}, {Check: "queues", Max: 64}, {Check: "broadcast-cost", Max: 10_000},
	{Check: checkAdoption},
}

// Finding describes a rule that an application fails.
type Finding struct {
	Rule    string `json:"rule"`
	Problem string `json:"problem"`
	Passes  string `json:"passes" doc:"What would pass."`
}

// String describes the finding in one sentence.
func (f Finding) String() string {
	return fmt.Sprintf("rule %s: %s; what passes: %s", f.Rule, f.Problem, f.Passes)
}

// facts are the input of the rules: a request with the server's defaults, and what is known about its owner.
type facts struct {
	Request
	ownerExists bool
	adopts      bool  // it takes what exists and has no owner, where an owner can stop it
	owned       int64 // the owner's resources of the same kind, including this one
}

// measures are the checks that compare a number with a limit.
var measures = map[string]struct {
	unit  string
	only  Kind
	value func(*facts) int64
}{
	"quota":           {"applications of this kind for one owner", "", func(f *facts) int64 { return f.owned }},
	"rate":            {"messages a second", "", func(f *facts) int64 { return f.Rate }},
	"message-bytes":   {"bytes a message", "", func(f *facts) int64 { return f.MessageBytes }},
	"members":         {"members", "", func(f *facts) int64 { return f.Members }},
	"queues":          {"queues", Topic, func(f *facts) int64 { return f.Queues }},
	"retention-hours": {"hours of retention", Topic, func(f *facts) int64 { return f.RetentionHours }},
	"broadcast-cost": {"broadcast deliveries a second (rate × members)", Group, func(f *facts) int64 {
		if !f.Broadcast {
			return 0
		}
		return f.Rate * f.Members
	}},
}

// check fills in the defaults, and refuses a rule that would not do what it seems to.
func (r *Rule) check() error {
	r.Check, r.Kind = strings.ReplaceAll(strings.ToLower(r.Check), "_", "-"), Kind(strings.ToLower(string(r.Kind)))
	r.Name, r.Otherwise = cmp.Or(r.Name, r.Check), cmp.Or(strings.ToLower(r.Otherwise), review)
	m, measured := measures[r.Check]
	known := append([]string{checkName, checkOwner, checkManual, checkAdoption}, slices.Sorted(maps.Keys(measures))...)
	switch {
	case !slices.Contains(known, r.Check):
		return invalid("check is %.64q; possible are %s", r.Check, strings.Join(known, ", "))
	case r.Otherwise != refuse && r.Otherwise != review:
		return invalid("otherwise is %.64q; refuse and review are possible", r.Otherwise)
	case r.Kind != "" && r.Kind.check() != nil:
		return r.Kind.check()
	case r.Kind != "" && m.only != "" && r.Kind != m.only:
		return invalid("the check %s is only for the kind %s", r.Check, m.only)
	case measured && r.Max < 1:
		return invalid("the check %s needs a max of at least 1", r.Check)
	case !measured && r.Max != 0:
		return invalid("the check %s has no max", r.Check)
	case (r.Check == checkName) != (r.Pattern != ""):
		return invalid("the check name needs a pattern, and no other has one")
	case len(r.Pattern) > maxRuleText || strings.ContainsFunc(r.Pattern, func(c rune) bool { return c <= ' ' || c > '~' }):
		return invalid("a pattern has at most %d ASCII characters, and like a name no spaces or typographic quotes", maxRuleText)
	}
	if _, err := regexp.Compile(r.Pattern); err != nil {
		return invalid("pattern: %v", err)
	}
	return cmp.Or(checkText("name", &r.Name, 1, maxName), checkText("hint", &r.Hint, 0, maxRuleText))
}

func (r *Rule) matches(name string) bool {
	ok, _ := regexp.MatchString("^(?:"+r.Pattern+")$", name) // a pattern that is none lets nothing pass
	return ok
}

// judge describes why an application fails the rule, and what would pass. Both results are empty if the application passes.
func (r *Rule) judge(f *facts) (problem, passes string) {
	switch m, measured := measures[r.Check]; {
	case r.Kind != "" && r.Kind != f.Kind:
	case measured:
		if n := m.value(f); n > r.Max {
			return fmt.Sprintf("%d %s", n, m.unit), fmt.Sprintf("at most %d", r.Max)
		}
	case r.Check == checkName:
		if shown := f.Kind.shown(f.Name); !r.matches(f.Name) && !r.matches(shown) {
			return "the name is " + shown, "a name that matches " + r.Pattern
		}
	case r.Check == checkOwner:
		if !f.ownerExists {
			return "the owner " + f.Owner + " is no active user", "a name from `metaq access user list`"
		}
	case r.Check == checkAdoption:
		if f.adopts {
			return "it exists already, and others may depend on it", "a new name"
		}
	default:
		return "no " + string(f.Kind) + " is approved automatically", "only a person's decision"
	}
	return "", ""
}

// judge returns what a reviewer has to decide, or an error with all the rules that refuse.
func judge(rules []Rule, f *facts) (findings []Finding, err error) {
	var refusals []string
	for _, r := range rules {
		problem, passes := r.judge(f)
		if r.Hint != "" {
			passes += " (" + r.Hint + ")"
		}
		switch finding := (Finding{r.Name, problem, passes}); {
		case problem == "":
		case r.Otherwise == refuse:
			refusals = append(refusals, finding.String())
		default:
			findings = append(findings, finding)
		}
	}
	if refusals != nil {
		return nil, &refusal.Error{
			Reason: refusal.InvalidParameter, Text: fmt.Sprintf("%s %s is refused by %s", f.Kind, f.Name, strings.Join(refusals, "; and by ")),
			Next: "Correct the application and send it again; `metaq environment show` lists the rules.",
		}
	}
	return findings, nil
}

// Refusal says which rules refuse a request, as far as that follows from the request alone and from whether its owner is an active user.
func (e *Environment) Refusal(r Request, ownerExists bool) error {
	_, err := judge(e.Rules, &facts{Request: r, ownerExists: ownerExists})
	return err
}
