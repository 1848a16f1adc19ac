package admission

import (
	"cmp"
	"fmt"
	"strings"
)

// allowCommand is the command that gives a user a missing right. A rule replaces the user's rule for its resource, so the command repeats the
// actions of that rule.
func allowCommand(user string, m missingRight) string {
	least := m.verbs & -m.verbs
	if m.verbs&get != 0 {
		least = get
	}
	name := cmp.Or(string(m.name), "*")
	if _, err := NormalizeResource("Topic:" + name); err != nil || strings.ContainsAny(name, " '`\x7f") { // people copy the command
		name = "NAME"
	}
	actions := strings.ToLower(strings.ReplaceAll((least | m.kept).String(), " or ", ","))
	return fmt.Sprintf("`metaq access rule set %s '%s:%s' --actions %s`", cmp.Or(user, "USER"), resourceTypes[m.kind], name, actions)
}

// roleCommand is the command that gives a user a role.
func roleCommand(user string, role Role) string {
	return fmt.Sprintf("`metaq access user update %s --role %s`", cmp.Or(user, "USER"), role)
}
