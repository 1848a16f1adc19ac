package console

import (
	"cmp"
	"net/http"
	"net/url"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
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
	// do performs the change. It is not called after invalid input. If do is nil, there is nothing to confirm yet.
	do func() error
	// result is set by do to show something once, such as a secret, instead of going back.
	result ui.Block
}

// actionPage returns the page that explains and performs an action.
func actionPage(describe func(*view) (*action, error)) page {
	return func(v *view) (*ui.Page, error) {
		if v.r.Method == http.MethodPost {
			if err := v.Manage.CatchUp(v.ctx, v.caller); err != nil {
				return nil, err
			}
		}
		a, err := describe(v)
		if err != nil {
			return nil, err
		}
		p := &ui.Page{Title: a.title, Lead: ui.Clip(400, a.subject), Parent: v.Link("Back", a.back), Narrow: true}
		if err = v.BadInput; err == nil && a.do != nil && v.r.Method == http.MethodPost {
			if err = a.do(); err == nil {
				return v.finish(a, p)
			}
		}
		if err != nil {
			p.Add(v.fail(err))
		}
		form := ui.Form{Post: true, Fields: a.fields, Submit: ui.Link{Text: a.title, Tone: ui.Accent}, Cancel: v.Link("Cancel", a.back)}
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

func (v *view) finish(a *action, p *ui.Page) (*ui.Page, error) {
	if a.result != nil {
		return p.Add(a.result), nil
	}
	v.setCookie(doneCookie, url.QueryEscape(v.T("Done: %s", a.title)), time.Minute)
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
