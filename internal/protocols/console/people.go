package console

import (
	"cmp"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

var roles = map[string]kit.Phrase{"service": "Service", "viewer": "Viewer", "developer": "Developer", "operator": "Operator", "administrator": "Administrator"}

func (v *view) people() (*ui.Page, error) {
	p := &ui.Page{Title: v.T("People and tokens"), Lead: v.T("Who may sign in, and which programs may use the HTTP API.")}
	if !v.Access.Enabled() {
		return p.Add(kit.Panel(v.Empty("There are no users: whoever is on this machine may do everything. This command creates the first administrator and turns sign-in on.",
			"metaq access init"))), nil
	}
	if v.may(admission.ManageUsers) {
		p.Add(v.Card("People", v.users()).With(v.button(admission.ManageUsers, ui.Accent, "Add user", at("people", "new"))))
	}
	signedIn := v.caller.Token == "" && v.caller.Key == ""
	return p.Add(v.Card("API tokens", v.tokens()).With(v.buttonIf(signedIn, "", "Create token", at("people", "tokens", "new")))), nil
}

func (v *view) users() ui.Block {
	list, err := v.Access.Users(v.caller)
	if err != nil {
		return v.errorBlock(err)
	}
	t := v.Table("Name", "Role", "Created", "Actions")
	for _, u := range kit.Paged(v.Kit, t, "users", kit.PageRows, list) {
		role, address := kit.Text(v.Named(roles, string(u.Role))), at("people", u.Name)
		if u.Disabled {
			role = v.Badge(ui.Neutral, "Disabled")
		}
		links := []ui.Link{v.Link("Edit", address+"/edit"), v.Link("New password", address+"/password"), v.Link("Sign out everywhere", address+"/sign-out")}
		if u.IsService() {
			links = append(links[:1], v.Link("Access keys", kit.With(at("keys"), "q", u.Name)))
		} else if u.SignOn { // has no password
			role.Note, links = v.T("Single sign-on"), slices.Delete(links, 1, 2)
		}
		t.Add(kit.Text(u.Name).WithNote(u.Email), role, v.When(u.Created), kit.Buttons(append(links, v.buttonIf(v.Access.MayRemove(v.caller, u), ui.Bad, "Remove", address+"/remove"))...))
	}
	return t
}

func (v *view) tokens() ui.Block {
	list, err := v.Access.Tokens(v.caller)
	if err != nil {
		return v.errorBlock(err)
	}
	t := v.Table("Name", "User", "Role", "Ends", "Actions")
	t.Empty = v.Empty("There are no tokens. With one, a program or the command line acts in your name.", "metaq access token create deploy --scope developer --days 30")
	for _, k := range kit.Paged(v.Kit, t, "tokens", kit.PageRows, list) {
		t.Add(kit.Text(k.Name).WithNote(k.ID), kit.Text(k.User), kit.Text(v.Named(roles, string(k.Scope))), v.When(k.Expires),
			kit.Buttons(v.button(admission.View, ui.Bad, "Revoke token", kit.With(at("people", "tokens", "revoke"), "id", k.ID))))
	}
	return t
}

func (v *view) roleField(preset broker.Role) ui.Field {
	return v.Choice("Role", "role", string(preset), v.NamedOptions(roles, "viewer", "developer", "operator", "administrator")...)
}

func (v *view) secret(title kit.Phrase, secret string) ui.Block {
	return v.Card(title, ui.Code(secret), v.Note("Copy it now. It is not shown again."))
}

func (v *view) addUser() (*action, error) {
	a := &action{
		title: v.T("Add user"), back: at("people"), effect: v.T("Creates a user with a random password, which is shown once."), undo: v.T("Remove the user."),
		fields: []ui.Field{v.Field("Name", "name", "").Needed(), v.roleField("developer"), v.Field("E-mail", "email", "").As("email")},
	}
	a.do = func() error {
		password, err := v.Access.AddUser(v.ctx, v.caller, access.NewUser{Name: v.Param("name"), Role: broker.Role(v.Param("role")), Email: v.Param("email")})
		a.result = v.secret("Password", password)
		return err
	}
	return a, nil
}

func (v *view) editUser() (*action, error) {
	list, err := v.Access.Users(v.caller)
	i := slices.IndexFunc(list, func(u access.User) bool { return u.Name == v.name() })
	if i < 0 {
		return nil, cmp.Or(err, errorOf(v.notFound()))
	}
	u, change := list[i], access.UserChange{Role: new(broker.Role(v.Param("role"))), Email: new(v.Param("email")), Disabled: v.Flag("disabled")}
	first := v.roleField(u.Role)
	if u.IsService() {
		first, change.Role, change.Owner = v.Field("Owner", "owner", u.Owner), nil, new(v.Param("owner"))
	}
	return &action{
		title: v.T("Change user"), subject: u.Name, back: at("people"),
		effect: v.T("Takes effect at once, also for the user's sessions and tokens."), undo: v.T("Enter the old values again. The history shows them."),
		fields: []ui.Field{first, v.Field("E-mail", "email", u.Email).As("email"), v.Toggle("Disabled", "disabled", u.Disabled)},
		do:     func() error { return errorOf(v.Access.UpdateUser(v.ctx, v.caller, u.Name, change)) },
	}, nil
}

func (v *view) removeUser() (*action, error) {
	return v.confirmByName(&action{
		title: v.T("Remove"), subject: v.name(), back: at("people"),
		effect: v.T("Removes the user with all sessions, tokens, keys and rules."), undo: v.T("Add the user again. Password and tokens will be new."),
		preview: v.dependents(v.Queues.DependentsOfUser(v.caller, v.name(), manage.Paging{})),
		do:      func() error { return v.Access.RemoveUser(v.ctx, v.caller, v.name()) },
	}), nil
}

func (v *view) createToken() (*action, error) {
	token := access.NewToken{Name: v.Param("name"), Scope: broker.Role(v.Param("role")), Expires: v.Now().AddDate(0, 0, int(v.IntOrZero("days")))}
	role := v.roleField("viewer")
	role.Options = slices.DeleteFunc(role.Options, func(o ui.Option) bool {
		return !v.Manage.Permits(v.caller, admission.CreateToken, admission.Token.Named(o.Value))
	})
	a := &action{
		title: v.T("Create token"), back: at("people"), effect: v.T("Whoever has the token acts in your name, with at most this role."), undo: v.T("Revoke the token."),
		fields: []ui.Field{v.Field("Name", "name", "").Needed(), role, v.NumberField("Days", "days", 90)},
	}
	a.do = func() error {
		_, secret, err := v.Access.CreateToken(v.ctx, v.caller, token)
		a.result = v.secret("Token", secret)
		return err
	}
	return a, nil
}

func (v *view) revokeToken() (*action, error) {
	return &action{
		title: v.T("Revoke token"), subject: v.Param("id"), back: at("people"), danger: true,
		effect: v.T("Programs that use this token are refused from now on."), undo: v.T("Create a new token, and give it to them."),
		do: func() error { return v.Access.RevokeToken(v.ctx, v.caller, v.Param("id")) },
	}, nil
}
