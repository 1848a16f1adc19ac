package console

import (
	"cmp"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/operations/access"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

var roles = map[string]phrase{"service": "Service", "viewer": "Viewer", "developer": "Developer", "operator": "Operator", "administrator": "Administrator"}

func (v *view) people() (*ui.Page, error) {
	p := &ui.Page{Title: v.T("People and tokens"), Lead: v.T("Who may sign in, and which programs may use the HTTP API.")}
	if !v.Access.Enabled() {
		return p.Add(panel(v.empty("There are no users: whoever is on this machine may do everything. This command creates the first administrator and turns sign-in on.",
			"metaq access init"))), nil
	}
	if v.may(admission.ManageUsers) {
		p.Add(v.card("People", v.users()).With(v.button(admission.ManageUsers, ui.Accent, "Add user", at("people", "new"))))
	}
	signedIn := v.caller.Token == "" && v.caller.Key == ""
	return p.Add(v.card("API tokens", v.tokens()).With(v.buttonIf(signedIn, "", "Create token", at("people", "tokens", "new")))), nil
}

func (v *view) users() ui.Block {
	list, err := v.Access.Users(v.caller)
	if err != nil {
		return v.trouble(err)
	}
	t := v.table("Name", "Role", "Created", "Actions")
	for _, u := range paged(v, t, "users", pageRows, list) {
		role, address := text(v.named(roles, string(u.Role))), at("people", u.Name)
		if u.Disabled {
			role = v.badge(ui.Neutral, "Disabled")
		}
		links := []ui.Link{v.link("Edit", address+"/edit"), v.link("New password", address+"/password"), v.link("Sign out everywhere", address+"/sign-out")}
		if u.IsService() {
			links = append(links[:1], v.link("Access keys", with(at("keys"), "q", u.Name)))
		} else if u.SignOn { // has no password
			role.Note, links = v.T("Single sign-on"), slices.Delete(links, 1, 2)
		}
		t.Add(text(u.Name).Noting(u.Email), role, v.when(u.Created), buttons(append(links, v.buttonIf(v.Access.MayRemove(v.caller, u), ui.Bad, "Remove", address+"/remove"))...))
	}
	return t
}

func (v *view) tokens() ui.Block {
	list, err := v.Access.Tokens(v.caller)
	if err != nil {
		return v.trouble(err)
	}
	t := v.table("Name", "User", "Role", "Ends", "Actions")
	t.Empty = v.empty("There are no tokens. With one, a program or the command line acts in your name.", "metaq access token create deploy --scope developer --days 30")
	for _, k := range paged(v, t, "tokens", pageRows, list) {
		t.Add(text(k.Name).Noting(k.ID), text(k.User), text(v.named(roles, string(k.Scope))), v.when(k.Expires),
			buttons(v.button(admission.View, ui.Bad, "Revoke token", with(at("people", "tokens", "revoke"), "id", k.ID))))
	}
	return t
}

func (v *view) roleField(preset broker.Role) ui.Field {
	return v.choice("Role", "role", string(preset), v.options(roles, "viewer", "developer", "operator", "administrator")...)
}

func (v *view) secret(title phrase, secret string) ui.Block {
	return v.card(title, ui.Code(secret), v.note("Copy it now. It is not shown again."))
}

func (v *view) addUser() (*action, error) {
	a := &action{
		title: v.T("Add user"), back: at("people"), effect: v.T("Creates a user with a random password, which is shown once."), undo: v.T("Remove the user."),
		fields: []ui.Field{v.field("Name", "name", "").Needed(), v.roleField("developer"), v.field("E-mail", "email", "").As("email")},
	}
	a.do = func() error {
		password, err := v.Access.AddUser(v.ctx, v.caller, access.NewUser{Name: v.param("name"), Role: broker.Role(v.param("role")), Email: v.param("email")})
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
	u, change := list[i], access.UserChange{Role: new(broker.Role(v.param("role"))), Email: new(v.param("email")), Disabled: v.flag("disabled")}
	first := v.roleField(u.Role)
	if u.IsService() {
		first, change.Role, change.Owner = v.field("Owner", "owner", u.Owner), nil, new(v.param("owner"))
	}
	return &action{
		title: v.T("Change user"), subject: u.Name, back: at("people"),
		effect: v.T("Takes effect at once, also for the user's sessions and tokens."), undo: v.T("Enter the old values again. The history shows them."),
		fields: []ui.Field{first, v.field("E-mail", "email", u.Email).As("email"), v.toggle("Disabled", "disabled", u.Disabled)},
		do:     func() error { return errorOf(v.Access.UpdateUser(v.ctx, v.caller, u.Name, change)) },
	}, nil
}

func (v *view) removeUser() (*action, error) {
	return v.confirmByName(&action{
		title: v.T("Remove"), subject: v.name(), back: at("people"),
		effect: v.T("Removes the user with all sessions, tokens, keys and rules."), undo: v.T("Add the user again. Password and tokens will be new."),
		do: func() error { return v.Access.RemoveUser(v.ctx, v.caller, v.name()) },
	}), nil
}

func (v *view) createToken() (*action, error) {
	token := access.NewToken{Name: v.param("name"), Scope: broker.Role(v.param("role")), Expires: v.Now().AddDate(0, 0, int(v.whole("days")))}
	role := v.roleField("viewer")
	role.Options = slices.DeleteFunc(role.Options, func(o ui.Option) bool {
		return !v.Manage.Permits(v.caller, admission.CreateToken, admission.Token.Named(o.Value))
	})
	a := &action{
		title: v.T("Create token"), back: at("people"), effect: v.T("Whoever has the token acts in your name, with at most this role."), undo: v.T("Revoke the token."),
		fields: []ui.Field{v.field("Name", "name", "").Needed(), role, v.numberField("Days", "days", 90)},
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
		title: v.T("Revoke token"), subject: v.param("id"), back: at("people"), danger: true,
		effect: v.T("Programs that use this token are refused from now on."), undo: v.T("Create a new token, and give it to them."),
		do: func() error { return v.Access.RevokeToken(v.ctx, v.caller, v.param("id")) },
	}, nil
}
