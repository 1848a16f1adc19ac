package console

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

const (
	// resendWait is how long a confirmation waits for its resend, so that the next page shows a short one as done.
	resendWait = 2 * time.Second
	// maxCounted is the most dead letters that a confirmation page tests its filter on. More could make the page too slow.
	maxCounted = 20_000
)

func letterName(ref manage.Ref) string { return ref.Shard + "/" + kit.Digits(ref.Position) }

// selectedLetters returns the dead letters that the user selected in a list, or nil if there is no selection.
func (v *view) selectedLetters() (list []manage.Ref) {
	for _, name := range v.r.Form["letter"] {
		shard, number, _ := strings.Cut(name, "/")
		position, err := strconv.ParseInt(number, 10, 64)
		if err != nil || position < 0 {
			v.Reject("%.60q does not name a dead letter.", name)
		}
		list = append(list, manage.Ref{Shard: shard, Position: position})
	}
	if v.r.Form.Has("selected") && len(list) == 0 {
		v.Reject("No dead letter is selected. Go back, and tick at least one.")
	}
	return list
}

// changeLetters describes a change of the dead letters in the page's address. dryRun counts them, and change makes it. The change covers only the letters that
// existed when the confirmation was shown.
func (v *view) changeLetters(
	a *action, counted kit.Phrase, dryRun func(deadletters.DeadLetterSelection) (int64, error),
	change func(deadletters.DeadLetterSelection) error,
) (*action, error) {
	sel := deadletters.DeadLetterSelection{DeadLetterFilter: v.deadLetterFilter(), Letters: v.selectedLetters()}
	a.subject, a.back = v.shownName(), kit.With(at("dead-letters", v.name()), "state", sel.State)
	counts, err := v.DeadLetters.DeadLetterReasons(v.ctx, v.caller, v.name())
	if err != nil || v.BadInput != nil {
		return a, err
	}
	sel.AsOf = cmp.Or(v.Param("as_of"), counts.AsOf)
	a.fields = append(a.fields, ui.Field{Name: "as_of", Value: sel.AsOf, Type: "hidden"})
	a.do = func() error { return change(sel) }
	scope := ui.Facts{v.Fact("State", kit.Text(v.Named(letterStates, v.letterState())))}
	for _, f := range v.deadLetterForm().Fields {
		if f.Value != "" && f.Type != "hidden" {
			scope = append(scope, ui.Fact{Label: v.T("Only with: %s", f.Label), Value: kit.Mono(f.Value)})
		}
	}
	stored := inState(&counts, v.letterState())
	if len(sel.Letters) > 0 {
		scope = append(scope, v.Fact("Selected", kit.Number(len(sel.Letters))))
	} else {
		scope = append(scope, v.Fact("Dead letters of the group", kit.Number(stored)))
	}
	var none ui.Block
	if len(counts.Missing) == 0 && (len(sel.Letters) > 0 || stored <= maxCounted) {
		var n int64
		n, err = dryRun(sel)
		scope = append(scope, v.Fact(counted, kit.Number(n)))
		if n == 0 {
			a.do, none = nil, v.Note("None of these dead letters is in that state. Somebody may have dealt with them already.")
		}
	}
	a.preview = append(a.preview, v.missing(counts.Missing), kit.Panel(scope, none))
	return a, err
}

func (v *view) resendDeadLetters() (*action, error) {
	a := &action{
		title:  v.T("Send again"),
		effect: v.T("Gives these dead letters to the group again, with all their retries. No other group gets them. They then count as sent again, and are not offered a second time."),
		undo:   v.T("You can stop while it runs. What is sent cannot be taken back."),
		fields: []ui.Field{v.NumberField("Messages per second", "rate", 100)},
	}
	if state := v.letterState(); state != string(letters.New) && state != string(letters.Dismissed) {
		a.danger, a.effect = true, v.T("This includes dead letters that were sent again before. The group gets them once more.")
	}
	defer func() { v.IntOrZero("rate") }() // after the dry run, so that a wrong rate keeps the form
	a.preview = []ui.Block{v.caveatNotice(v.Manage.Caveats(v.ctx, v.caller, v.name()).Resend)}
	return v.changeLetters(a, "To be sent", func(sel deadletters.DeadLetterSelection) (int64, error) {
		dry, err := v.DeadLetters.StartResend(v.ctx, v.caller, v.name(), deadletters.ResendRequest{DeadLetterSelection: sel, DryRun: true})
		return dry.Sent, err
	}, func(sel deadletters.DeadLetterSelection) error {
		return v.startResend(v.name(), deadletters.ResendRequest{DeadLetterSelection: sel, Rate: int(v.IntOrZero("rate"))})
	})
}

func (v *view) startResend(group string, request deadletters.ResendRequest) error {
	job, err := v.DeadLetters.StartResend(v.ctx, v.caller, group, request)
	if err != nil {
		return err
	}
	if job, err = v.DeadLetters.AwaitResend(v.ctx, v.caller, job.ID, resendWait); err == nil && job.State != deadletters.ResendRunning &&
		job.Sent == 0 {
		why := v.T("None of these dead letters is in that state. Somebody may have dealt with them already.")
		err = &refusal.Error{Reason: refusal.Conflict, Text: cmp.Or(job.Problem, why)}
	}
	return err
}

func (v *view) dismissDeadLetters() (*action, error) {
	a := &action{
		title: v.T("Dismiss"), effect: v.T("Takes these dead letters out of the list of new ones, the counts and the alarm. No consumer gets them."),
		undo: v.T("They stay stored. You can still send them again from the tab Dismissed."),
	}
	dismiss := func(sel deadletters.DeadLetterSelection, dryRun bool) (int64, error) {
		done, err := v.DeadLetters.DismissDeadLetters(v.ctx, v.caller, v.name(),
			deadletters.DismissRequest{DeadLetterSelection: sel, DryRun: dryRun})
		return done.Dismissed, err
	}
	return v.changeLetters(a, "To be dismissed", func(sel deadletters.DeadLetterSelection) (int64, error) { return dismiss(sel, true) },
		func(sel deadletters.DeadLetterSelection) error { return errorOf(dismiss(sel, false)) })
}

// resendLetter describes the resend of one dead letter, from its own page. It counts only in the state that the confirmation has shown.
func (v *view) resendLetter(a *action, group string, m *browse.Message) {
	a.effect = v.T("Gives this message to group %s again, with all its retries. No other group gets it, and the dead letter stays.", names.ShownGroup(group))
	if m.State == "" { // the queue does not list the letter any more
		a.do = func() error { return v.DeadLetters.ResendDeadLetter(v.ctx, v.caller, group, m.Ref) }
		return
	}
	request := deadletters.ResendRequest{}
	request.Letters, request.State = []manage.Ref{m.Ref}, cmp.Or(v.Param("state"), string(m.State))
	if request.State == string(letters.Resent) {
		a.danger, a.effect = true, v.T("This includes dead letters that were sent again before. The group gets them once more.")
	}
	a.fields = []ui.Field{{Name: "state", Value: request.State, Type: "hidden"}}
	a.do = func() error { return v.startResend(group, request) }
}

func (v *view) stopResend() (*action, error) {
	return &action{
		title: v.T("Stop sending"), subject: v.shownName(), back: at("dead-letters", v.name()),
		effect: v.T("Sends no further dead letters of this run."), undo: v.T("Start again. What was sent is left out."),
		do: func() error { return v.DeadLetters.CancelResend(v.ctx, v.caller, v.Param("id")) },
	}, nil
}
