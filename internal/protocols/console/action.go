package console

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/confirm"
)

// action is a change that the user confirms. A GET explains the change and shows its form, and a POST to the same URL performs it.
type action struct {
	title   string // the page title and the button label
	subject string
	effect  string // describes what the action will do
	undo    string // describes how to undo the action
	danger  bool
	back    string     // where the reader came from
	then    string     // where the reader goes afterwards, if not back
	preview []ui.Block // above the form
	fields  []ui.Field
	shows   confirm.State // what the action depends on, besides the object in its path and the values of its fields
	// do performs the change. It is not called after invalid input. If do is nil, there is nothing to confirm yet.
	do func() error
	// result is set by do to show something once, such as a secret, instead of going back.
	result ui.Block
	// remark is set by do to add a sentence to the note of success.
	remark string
}

// actionPage returns the page that explains and performs an action.
func actionPage(describe func(*view) (*action, error)) page {
	return func(v *view) (*ui.Page, error) {
		empty, submitted := v, v.r.Method == http.MethodPost
		if submitted {
			if err := v.Manage.CatchUp(v.ctx, v.caller); err != nil {
				return nil, err
			}
			empty = v.withoutInput()
		}
		fresh, err := describe(empty)
		if err != nil && (!submitted || v.r.Form.Has(shownField)) {
			return nil, err
		}
		a, state := fresh, confirm.State{}
		if err == nil {
			state = empty.stateOf(fresh)
		}
		var stale ui.Block
		if submitted {
			if a, err = describe(v); err != nil {
				return nil, err
			}
			stale = v.staleNotice(a, fresh, state)
		}
		p := &ui.Page{Title: a.title, Lead: ui.Clip(400, a.subject), Parent: v.Link("Back", a.back), Narrow: true}
		if err = v.BadInput; err == nil && a.do != nil && submitted && stale == nil {
			if err = a.do(); err == nil {
				return v.finish(a, p)
			}
		}
		p.Add(stale)
		if err != nil && stale == nil {
			p.Add(v.fail(inTermsOf(a.fields, err)))
		}
		form := ui.Form{Post: true, More: v.T("More attributes"), Submit: ui.Link{Text: a.title, Tone: ui.Accent}, Cancel: v.Link("Cancel", a.back)}
		form.Fields = append(slices.Clip(a.fields),
			ui.Field{Name: ticketField, Value: v.once.Ticket(), Type: "hidden"}, ui.Field{Name: shownField, Value: state.Token(), Type: "hidden"})
		effect := ui.Notice{Tone: ui.Accent, Title: v.T("What this does"), Text: a.effect, Facts: ui.Facts{v.Fact("To undo", kit.Text(a.undo))}}
		if a.danger {
			form.Submit.Tone, effect.Tone = ui.Bad, ui.Warn
		}
		p.Add(effect).Add(a.preview...)
		switch {
		case a.do == nil:
			return p, nil
		case len(a.fields) == 0:
			return p.Add(form), nil
		}
		return p.Add(kit.Panel(form)), nil
	}
}

// inTermsOf has a refusal name the fields of a form, in place of parameters and the flags of commands.
func inTermsOf(fields []ui.Field, err error) error {
	if _, refused := errors.AsType[*refusal.Error](err); !refused {
		return err
	}
	named := *refusal.Of(err)
	for _, f := range fields {
		if f.Label == "" {
			continue
		}
		flags := strings.NewReplacer(f.Name+" (--"+f.Name+")", "“"+f.Label+"”", "(--"+f.Name+")", "(“"+f.Label+"”)", "`metaq access enable --"+f.Name+"`", "“"+f.Label+"”")
		named.Text, named.Next = flags.Replace(named.Text), flags.Replace(named.Next)
		named.Text = regexp.MustCompile("^"+regexp.QuoteMeta(f.Name)+": ").ReplaceAllLiteralString(named.Text, f.Label+": ")
	}
	return &named
}

func (v *view) finish(a *action, p *ui.Page) (*ui.Page, error) {
	if a.result != nil {
		return p.Add(a.result), nil
	}
	v.setCookie(doneCookie, url.QueryEscape(strings.TrimSuffix(v.T("Done: %s", a.title)+" · "+a.remark, " · ")), time.Minute)
	return v.redirect(cmp.Or(a.then, a.back))
}

// confirmByName makes the user type the name of the resource to confirm an irreversible action.
func (v *view) confirmByName(a *action) *action {
	a.danger = true
	kind := sectionKinds[v.section()]
	a.fields = append(a.fields, ui.Field{Label: v.T("Type the name to confirm"), Name: "confirm", Required: true})
	if v.r.Method == http.MethodPost && names.Stored(kind, v.Param("confirm")) != names.Stored(kind, a.subject) {
		v.Reject("The name that you typed is not %s.", a.subject)
	}
	return a
}

// errorOf drops the result of a use case.
func errorOf[T any](_ T, err error) error { return err }
