package console

import (
	"fmt"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/access"
)

// accessPage is the frame of the pages about keys, rules and refused clients. It begins with the mode in force.
func (v *view) accessPage(lead kit.Phrase) *ui.Page {
	p := &ui.Page{Title: v.T("Keys and rules"), Lead: v.T(lead), Tabs: []ui.Link{
		v.Tab("Access keys", at("keys")), v.Tab("Rules", at("keys", "rules")), v.Tab("Refused clients", at("keys", "denials")),
	}}
	return p.Add(v.mode())
}

// noUsers is shown instead of the keys and rules on a server without users.
func (v *view) noUsers() ui.Block {
	return kit.Panel(v.Empty("Keys belong to users, and there are none. This command creates the first administrator and turns sign-in on. Clients need a key only after you change the mode.",
		"metaq access init"))
}

// keyRow is a key, or a user who has none.
type keyRow struct {
	user access.User
	key  access.Key
	full bool // the user can have no further key
}

func (v *view) keys() (*ui.Page, error) {
	p := v.accessPage("The credentials of your services and your own. A user has up to two keys, so that one can replace the other.")
	if !v.Access.Enabled() {
		return p.Add(v.noUsers()), nil
	}
	rows, err := v.keyRows()
	if err != nil {
		return nil, err
	}
	t := v.Table("User", "Owner", "Key ID", "Created", "Actions")
	t.Empty = v.Empty("You manage no keys. Developers can add services of their own.", "", "q")
	for _, r := range kit.Paged(v.Kit, t, "page", kit.PageRows, rows) {
		name := kit.Text(r.user.Name).WithNote(v.Named(roles, string(r.user.Role)))
		if r.user.Disabled {
			name.Note = v.T("Disabled")
		}
		var create ui.Link
		if !r.full {
			create = v.Link("Create key", kit.With(at("keys", "new"), "user", r.user.Name))
		}
		if r.key.ID == "" {
			t.Add(name, kit.Text(r.user.Owner), v.Badge(ui.Neutral, "No key"), kit.Text(""), kit.Buttons(create))
			continue
		}
		revoke := ui.Link{Text: v.T("Revoke key"), URL: kit.With(at("keys", "revoke"), "user", r.user.Name, "id", r.key.ID), Tone: ui.Bad}
		t.Add(name, kit.Text(r.user.Owner), kit.Mono(r.key.ID), v.When(r.key.Created), kit.Buttons(v.Link("Clients", kit.With(at("clients"), "user", r.user.Name)), create, revoke))
	}
	p.Actions = []ui.Link{v.button(admission.ChangeKeys, ui.Accent, "Add service", at("keys", "service"))}
	return p.Add(kit.Panel(v.Filters(v.Field("User", "q", "")), t)), nil
}

// keyRows lists the keys that the caller manages, and the caller and the services that have none.
func (v *view) keyRows() (rows []keyRow, err error) {
	users, err := v.Access.Users(v.caller)
	if err != nil {
		return nil, err
	}
	keys, err := v.Access.Keys(v.caller, "")
	byUser := map[string][]access.Key{}
	for _, k := range keys {
		byUser[k.User] = append(byUser[k.User], k)
	}
	for _, u := range users {
		own := byUser[u.Name]
		if len(own) == 0 && (u.IsService() || u.Name == v.caller.User) {
			own = []access.Key{{}}
		}
		if len(own) > 0 && strings.Contains(u.Name, strings.ToLower(v.Param("q"))) && v.Access.ManagesKeys(v.caller, u) {
			for _, k := range own {
				rows = append(rows, keyRow{u, k, len(own) >= access.MaxKeys})
			}
		}
	}
	return rows, err
}

// clientSnippets take the access key and the secret, which need no escaping.
const clientSnippets = `// Java
RPCHook credentials = new AclClientRPCHook(new SessionCredentials(%[1]q, %[2]q));
DefaultMQProducer producer = new DefaultMQProducer("my-group", credentials);

// Go, MetaQ's client
client.New(address, client.WithCredentials(%[1]q, %[2]q))

// Go, Apache's client
producer.WithCredentials(primitive.Credentials{AccessKey: %[1]q, SecretKey: %[2]q})

# Python
producer.set_session_credentials(%[1]q, %[2]q, "ALIYUN")

# HTTP
curl --user %[1]s:%[2]s …`

// createdKey shows a generated secret, with the code that uses it.
func (v *view) createdKey(k access.CreatedKey) ui.Block {
	return v.Card("Secret key", ui.Code(k.Secret), v.Note("Copy it now. It is not shown again."),
		ui.Facts{v.Fact("Access key", kit.Mono(k.User)), v.Fact("Key ID", kit.Mono(k.ID))}, ui.Code(fmt.Sprintf(clientSnippets, k.User, k.Secret)))
}

func (v *view) addService() (*action, error) {
	a := &action{
		title: v.T("Add service"), back: at("keys"), undo: v.T("Revoke the key."),
		effect: v.T("Creates a user for a program, with a key whose secret is shown once. It may use what its owner's approved applications and its rules allow."),
		fields: []ui.Field{v.Field("Name", "name", "").Needed().WithHint(v.T("Clients give it as their access key."))},
	}
	if v.may(admission.ManageServices) {
		a.fields = append(a.fields, v.Field("Owner", "owner", v.caller.User))
	}
	a.do = func() error {
		k, err := v.Access.AddService(v.ctx, v.caller, access.NewService{Name: v.Param("name"), Owner: v.Param("owner")})
		a.result = v.createdKey(k)
		return err
	}
	return a, nil
}

func (v *view) createKey() (*action, error) {
	a := &action{
		title: v.T("Create key"), subject: v.Param("user"), back: at("keys"),
		effect: v.T("Creates a key whose secret is shown once. The user's other key stays valid."), undo: v.T("Revoke the key."),
	}
	a.do = func() error {
		k, err := v.Access.CreateKey(v.ctx, v.caller, v.Param("user"), "")
		a.result = v.createdKey(k)
		return err
	}
	return a, nil
}

func (v *view) revokeKey() (*action, error) {
	user, id := v.Param("user"), v.Param("id")
	return &action{
		title: v.T("Revoke key"), subject: user + " · " + id, back: at("keys"), danger: true, preview: []ui.Block{v.clientsWithKey(user, id)},
		effect: v.T("Clients that use this key are refused from now on, also on open connections."), undo: v.T("Create a new key, and give it to them."),
		do: func() error { return v.Access.RevokeKey(v.ctx, v.caller, user, id) },
	}, nil
}
