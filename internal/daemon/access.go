package daemon

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
)

// Authentication is a value of the setting require-authentication.
type Authentication string

// These are the values of the setting require-authentication.
const (
	AuthenticationOff      Authentication = "false"
	AuthenticationObserved Authentication = "observe"
	AuthenticationRequired Authentication = "true"
)

// The names of the settings that code refers to.
const (
	RequireAuthentication = "require-authentication"
	enforceRules          = "enforce-rules"
	initialUser           = "initial-user"
)

// Access contains the settings for authentication and access rules.
type Access struct {
	Authentication Authentication
	EnforceRules   bool
	RestrictBodies bool
	InitialUser    InitialUser
}

// InitialUser is the first administrator, as RocketMQ's initAuthenticationUser has it.
type InitialUser struct {
	Name   string `json:"username"`
	Secret string `json:"password"`
}

var accessSettings = []Setting{
	{
		Name: RequireAuthentication, Group: "Access", Default: "false", Unit: "`false`, `observe` or `true`", Reloadable: true,
		RocketMQ: []string{"aclEnable", "authenticationEnabled"},
		Help:     "Whether clients need [a key and a rule](security.md). `observe` serves all clients as `false` does, and lists those that `true` would refuse.",
		binding:  choice(func(s *Settings) *Authentication { return &s.Authentication }, AuthenticationOff, AuthenticationObserved, AuthenticationRequired),
	}, {
		Name: enforceRules, Group: "Access", Default: "true", Reloadable: true, RocketMQ: []string{"authorizationEnabled"},
		Help:    "With `false`, every valid key may do all that a rule could allow. As in RocketMQ, that is the default if only `authenticationEnabled` is set.",
		binding: toggle(func(s *Settings) *bool { return &s.EnforceRules }),
	}, {
		Name: "restrict-bodies", Group: "Access", Default: "true", Reloadable: true,
		Help:    "Once there are users, [seeing a body](access.md#who-sees-bodies) needs the right to subscribe, and is audited.",
		binding: toggle(func(s *Settings) *bool { return &s.RestrictBodies }),
	}, {
		Name: initialUser, Group: "Access", Unit: "`{\"username\":\"…\",\"password\":\"…\"}`", RocketMQ: []string{"initAuthenticationUser"},
		Help: "An administrator with this key, made if there are no users. Best given as an environment variable.",
		binding: bind("text", func(s *Settings) *InitialUser { return &s.InitialUser }, parseInitialUser, func(u InitialUser) string {
			return strings.Repeat("*", min(len(u.Secret), 3))
		}),
	},
}

func parseInitialUser(text string) (u InitialUser, err error) {
	if text != "" && (json.Unmarshal([]byte(text), &u) != nil || u.Name == "" || u.Secret == "") {
		return u, errors.New(`expected is JSON with two strings, as in {"username":"admin","password":"a long secret"}`)
	}
	return u, nil
}

// accessSwitches are the keys of which any one switches RocketMQ's access control on.
var accessSwitches = []string{"aclEnable", "authenticationEnabled", "authorizationEnabled"}

// recordAccessSwitch keeps a pair for applyAccessSwitches, and reports true, if its key is one of accessSwitches.
func (l *loader) recordAccessSwitch(p pair) bool {
	if !slices.Contains(accessSwitches, p.key) {
		return false
	}
	if _, err := parseBool(p.value); p.value != "" && err != nil {
		l.refuse(p, err)
	}
	l.switches[p.key] = p
	return true
}

// applyAccessSwitches maps the switches of all sources together, so that a false one never undoes another. MetaQ's own names win.
func (l *loader) applyAccessSwitches() {
	set := func(setting, value string, by pair) bool {
		_, given := l.given[setting]
		if !given {
			l.values[setting] = value
			l.given[setting] = by
		}
		return !given
	}
	var on []string
	for _, key := range accessSwitches {
		if yes, _ := parseBool(l.switches[key].value); yes {
			on = append(on, key)
			set(RequireAuthentication, string(AuthenticationRequired), l.switches[key])
		}
	}
	if p := l.switches["authenticationEnabled"]; slices.Equal(on, []string{p.key}) && set(enforceRules, "false", p) {
		l.warnings = append(l.warnings, p.location()+": without authorizationEnabled=true, every valid key may do everything but manage administrators")
	}
	if slices.Contains(on, "aclEnable") {
		l.remarks = append(l.remarks, l.switches["aclEnable"].location()+": the server does not read plain_acl.yml; take it over once with metaq access import")
	}
}

// onlyTrue maps a switch that can only switch on.
func onlyTrue(v string) (string, error) {
	on, err := parseBool(v)
	if !on {
		return "", err
	}
	return "true", nil
}
