package console

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/approval"
)

var (
	environmentModes = map[string]kit.Phrase{approval.Open: "Open environment", approval.Trial: "Trial environment", approval.Controlled: "Controlled environment"}
	ruleOutcomes     = map[string]kit.Phrase{"review": "A reviewer decides", "refuse": "Refused"}
	ruleChecks       = map[string]kit.Phrase{
		"name": "The name matches a pattern", "owner-exists": "The owner is an active user", "manual": "Nothing passes without a reviewer",
		"adoption": "It is new, or has an owner", "quota": "Applications of one owner", "rate": "Messages per second", "message-bytes": "Bytes per message",
		"members": "Members", "queues": "Queues", "retention-hours": "Retention in hours", "broadcast-cost": "Broadcast deliveries per second",
	}
)

// environmentBadge names the environment in the frame of every page.
func (v *view) environmentBadge() ui.Environment {
	e := v.Approval.Environment()
	badge := ui.Environment{Name: e.Name, Label: v.T("Environment"), Production: e.IsProduction()}
	if e.Name == e.Mode && v.Language != kit.English { // it has no name of its own
		badge.Name, badge.Label = v.Named(environmentModes, e.Mode), "" // the name has the word
	}
	if badge.Production {
		badge.Label = v.T("Production")
	}
	return badge
}

func (v *view) environment() (*ui.Page, error) {
	e := v.Approval.Environment()
	days := func(n int) ui.Cell { return kit.Text(v.Counted(int64(n), "%s day", "%s days")) }
	facts := ui.Facts{
		v.Fact("Name", kit.Text(e.Name)), v.Fact("Mode", kit.Text(v.Named(environmentModes, e.Mode))), v.Fact("Production", v.YesNo(e.IsProduction())),
		v.Fact("Address in refusals", kit.Text(e.URL)), v.Fact("An approval lasts", kit.Text(v.T("Without an end"))), v.Fact("Warning before an end", days(e.WarnDays)),
	}
	if e.TermDays > 0 {
		facts[4].Value = days(e.TermDays)
	}
	if e.LimitPercent > 0 {
		facts = append(facts, v.Fact("Limit, in percent of the declared rate", kit.Number(e.LimitPercent)))
	}
	if e.Mode == approval.Trial {
		facts = append(facts, v.Fact("A trial lasts", days(e.TrialDays)))
	}
	t := v.Table("Rule", "Check", "Kind", "Passes", "Otherwise", "Actions")
	t.Empty = v.Empty("There are no rules, so applications are approved at once.", "")
	for i, r := range e.Rules {
		passes, remove := kit.Mono(r.Pattern), kit.Text("")
		if r.Max > 0 {
			passes = kit.Text(v.T("at most %s", kit.Count(r.Max)))
		}
		if v.may(admission.Configure) {
			remove = kit.Buttons(v.Link("Remove", kit.With(at("environment", "rules", "remove"), "rule", kit.Digits(i+1), "name", r.Name)))
		}
		t.Add(kit.Text(r.Name), kit.Text(v.Named(ruleChecks, r.Check)), kit.Text(cmp.Or(v.Named(resourceKinds, string(r.Kind)), v.T("All"))), passes.WithNote(r.Hint),
			kit.Text(v.Named(ruleOutcomes, r.Otherwise)), remove)
	}
	p := &ui.Page{Title: v.T("Environment"), Lead: v.Named(environments, e.Mode), Actions: []ui.Link{v.button(admission.Configure, ui.Accent, "Edit", at("environment", "edit"))}}
	return p.Add(ui.Columns{v.Card("Settings", facts), v.recentChanges("Recent changes", "environment", "")},
		v.Card("Rules for applications", t).With(v.button(admission.Configure, "", "Add rule", at("environment", "rules", "new")))), nil
}

// admitEnvironmentChange checks the caller's rights before the form is validated, so that a user without rights is not asked to correct
// input.
func (v *view) admitEnvironmentChange() error {
	return v.Manage.Admit(v.caller, admission.Configure, admission.Cluster.Any())
}

func (v *view) editEnvironment() (*action, error) {
	if err := v.admitEnvironmentChange(); err != nil {
		return nil, err
	}
	old := v.Approval.Environment()
	e := old
	if v.r.Method == http.MethodPost {
		e.Name, e.Mode, e.URL, e.Production = v.Param("name"), v.Param("mode"), v.Param("url"), v.Flag("production")
		e.TrialDays, e.TermDays, e.WarnDays = int(v.IntOrZero("trial")), int(v.IntOrZero("term")), int(v.IntOrZero("warn"))
		e.LimitPercent = int(v.IntOrZero("limit"))
	}
	if e.Name == old.Mode && old.Name == old.Mode { // the default name follows the mode
		e.Name = ""
	}
	if e.Mode != old.Mode && v.Param("confirm") != old.Name {
		v.Reject("To change the mode, type the present name of the environment: %s", old.Name)
	}
	production := ""
	if old.Production != nil {
		production = strconv.FormatBool(*old.Production)
	}
	return &action{
		title: v.T("Edit"), subject: old.Name, back: at("environment"), undo: v.T("Set the old values again; the page Changes has them. What a trial has deleted stays deleted."),
		effect: v.T("A trial deletes the topics and groups that nobody adopts, existing ones too.") + " " +
			v.T("In a controlled environment, whatever is new needs an approval, and so do producer groups that are not connected now."),
		fields: []ui.Field{
			v.Field("Name", "name", old.Name), v.Choice("Mode", "mode", old.Mode, v.NamedOptions(environmentModes, approval.Open, approval.Trial, approval.Controlled)...),
			v.Choice("Production", "production", production, v.Option("If it is controlled, or its name begins with prod", ""), v.Option("Yes", "true"), v.Option("No", "false")),
			v.Field("Address in refusals", "url", old.URL).WithHint(v.T("Empty stands for the server's own address.")),
			v.NumberField("Days that an approval lasts", "term", int64(old.TermDays)).WithHint(v.T("0 stands for no end.")),
			v.NumberField("Days that a trial lasts", "trial", int64(old.TrialDays)), v.NumberField("Days of warning before an end", "warn", int64(old.WarnDays)),
			v.NumberField("Limit, in percent of the declared rate", "limit", int64(old.LimitPercent)).WithHint(v.T("For topics that are approved from now on. 0 stands for no limit.")),
			v.Field("Confirmation", "confirm", "").WithHint(v.T("To change the mode, type the present name of the environment: %s", old.Name)),
		},
		do: func() error { return errorOf(v.Approval.SetEnvironment(v.ctx, v.caller, e)) },
	}, nil
}

func (v *view) addEnvironmentRule() (*action, error) {
	if err := v.admitEnvironmentChange(); err != nil {
		return nil, err
	}
	e := v.Approval.Environment()
	e.Rules = append(slices.Clone(e.Rules), approval.Rule{
		Name: v.Param("name"), Check: v.Param("check"), Kind: approval.Kind(v.Param("kind")), Pattern: v.Param("pattern"), Max: v.IntOrZero("max"),
		Otherwise: v.Param("otherwise"), Hint: v.Param("hint"),
	})
	return &action{
		title: v.T("Add rule"), subject: e.Name, back: at("environment"), undo: v.T("Remove the rule."),
		effect: v.T("Applications that do not pass the rule go to a reviewer, or are refused. What is approved stays so."),
		fields: []ui.Field{
			v.Choice("Check", "check", "rate", v.NamedOptions(ruleChecks, slices.Sorted(maps.Keys(ruleChecks))...)...), v.resourceFilter("subscription"),
			v.Field("Limit", "max", "").As("number").WithHint(v.T("For a check of a number: the most that passes.")),
			v.Field("Pattern", "pattern", "").WithHint(v.T("For the check of the name: a regular expression for all of it.")),
			v.Choice("Otherwise", "otherwise", "review", v.NamedOptions(ruleOutcomes, "review", "refuse")...),
			v.Field("Name", "name", ""), v.Field("Hint for the applicant", "hint", ""),
		},
		do: func() error { return errorOf(v.Approval.SetEnvironment(v.ctx, v.caller, e)) },
	}, nil
}

func (v *view) removeEnvironmentRule() (*action, error) {
	if err := v.admitEnvironmentChange(); err != nil {
		return nil, err
	}
	e, i := v.Approval.Environment(), int(v.IntOrZero("rule"))-1
	if i < 0 || i >= len(e.Rules) || e.Rules[i].Name != v.Param("name") {
		return nil, v.conflict("The rules have changed, so nothing was removed.", "Go back and look at the current state.")
	}
	name := e.Rules[i].Name
	e.Rules = slices.Delete(slices.Clone(e.Rules), i, i+1)
	return &action{
		title: v.T("Remove"), subject: name, back: at("environment"), danger: true,
		effect: v.T("Applications no longer have to pass this rule."), undo: v.T("Add the rule again; the page Changes has it."),
		do: func() error { return errorOf(v.Approval.SetEnvironment(v.ctx, v.caller, e)) },
	}, nil
}
