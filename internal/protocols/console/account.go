package console

import (
	"net/http"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/protocols/httpapi"
)

func (v *view) signIn() (*ui.Page, error) {
	if v.r.Method != http.MethodPost {
		if v.may(admission.View) {
			return v.redirect(v.next())
		}
		return v.signInForm(nil), nil
	}
	session, err := v.Access.SignIn(v.ctx, v.caller, v.r.PostForm.Get("name"), v.r.PostForm.Get("password"))
	if err != nil {
		return v.signInForm(err), nil
	}
	v.setCookie(httpapi.SessionCookie, session.Secret, session.Expires.Sub(v.Now()))
	return v.redirect(v.next())
}

// signInForm offers the ways to sign in, below the error of the last attempt if there is one.
func (v *view) signInForm(failure error) *ui.Page {
	p := v.Page("Sign in")
	if failure != nil {
		p.Add(v.fail(failure))
	}
	name := v.Field("User", "name", "").Needed()
	name.Autocomplete = "username"
	form := ui.Form{
		Post: true, URL: kit.With(at("sign-in"), "next", v.next()),
		Fields: []ui.Field{name, v.Password("Password", "password", "current-password")}, Submit: ui.Link{Text: p.Title, Tone: ui.Accent},
	}
	if v.SignOn != nil { // a link, because the content security policy keeps a form from leading to the provider
		p.Actions = []ui.Link{{Text: v.T("Use single sign-on"), URL: kit.With(at("sign-on"), "next", v.next()), Tone: ui.Accent}}
	}
	return p.Add(kit.Panel(form))
}

func (v *view) signOut() (*ui.Page, error) {
	if err := v.Access.SignOut(v.ctx, kit.Cookie(v.r, httpapi.SessionCookie)); err != nil && !unauthenticated(err) {
		return nil, err
	}
	v.setCookie(httpapi.SessionCookie, "", -time.Second)
	return v.redirect(at("sign-in"))
}

func (v *view) account() (*ui.Page, error) {
	name := v.caller.User
	if name == "" {
		return v.redirect(at("people"))
	}
	p := &ui.Page{Title: v.T("Your account"), Narrow: true, Actions: []ui.Link{
		v.Link("New password", at("people", name, "password")), v.Link("Sign out everywhere", at("people", name, "sign-out")),
	}}
	if u, _ := v.Access.Lookup(name); u.SignOn { // has no password
		p.Actions = p.Actions[1:]
	}
	return p.Add(kit.Panel(ui.Facts{v.Fact("User", kit.Text(name)), v.Fact("Role", kit.Text(v.Named(roles, string(v.caller.Role))))},
		ui.Form{Post: true, URL: at("sign-out"), Submit: ui.Link{Text: v.T("Sign out"), Tone: ui.Accent}})), nil
}

func (v *view) signOutEverywhere() (*action, error) {
	return &action{
		title: v.T("Sign out everywhere"), subject: v.name(), back: at("people"),
		effect: v.T("Ends all sessions of this user, in every browser. API tokens stay valid."), undo: v.T("Sign in again."),
		do: func() error { return v.Access.SignOutEverywhere(v.ctx, v.caller, v.name()) },
	}, nil
}

// setPassword lets people choose their own password, and gives others a random one.
func (v *view) setPassword() (*action, error) {
	own := v.name() == v.caller.User
	a := &action{
		title: v.T("New password"), subject: v.name(), back: at("people"),
		effect: v.T("Replaces the password, and ends all sessions of this user."), undo: v.T("Set another password."),
	}
	if own {
		a.fields = []ui.Field{v.Password("Current password", "old", "current-password"), v.Password("New password", "new", "new-password")}
	}
	a.do = func() error {
		chosen := v.r.PostForm.Get("new")
		password, err := v.Access.SetPassword(v.ctx, v.caller, v.name(), v.r.PostForm.Get("old"), chosen)
		if chosen == "" {
			a.result = v.secret("Password", password)
		}
		return err
	}
	return a, nil
}
