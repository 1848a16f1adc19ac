package accesscmd

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/message"
)

// The values of aclLine.Status.
const (
	imported = "imported"
	leftOut  = "left out" // the line has no counterpart
	failed   = "failed"   // the line keeps its account from being imported
)

// aclLine reports how one line of the file was translated. It never contains a secret.
type aclLine struct {
	Line   int    `json:"line"`
	Entry  string `json:"entry"`
	Status string `json:"status"`
	Result string `json:"result"`
}

// aclAccount is an account of the file, translated.
type aclAccount struct {
	access.ImportedAccount
	lines []aclLine // the first is that of the account itself
}

// aclFile is a plain_acl.yml of RocketMQ's ACL 1.0.
type aclFile struct {
	accounts []*aclAccount
	lines    []aclLine // those outside of accounts
}

const whiteListResult = "no address skips authentication here: clients there need a key, and get the rules of its user"

var (
	accountFields = []string{"accessKey", "secretKey", "admin", "whiteRemoteAddress", "defaultTopicPerm", "defaultGroupPerm", "groupPerms", "topicPerms"}
	placeholder   = regexp.MustCompile(`^(\$\{.*\}|\{\{.*\}\})$`)
	plainNumber   = regexp.MustCompile(`^[1-9]\d*$`)
)

func readACL(text string) (*aclFile, error) {
	root, err := daemon.ReadOutline(text)
	if err != nil {
		return nil, err
	}
	f, seen := &aclFile{}, map[string]int{}
	for _, e := range root.Children {
		if first := seen[e.Key]; first != 0 && root.Mapping {
			return nil, fmt.Errorf("line %d: repeats the section of line %d: join the two", e.Line, first)
		}
		switch seen[e.Key] = e.Line; {
		case e.Key == "accounts" && (e.Mapping || e.Text != ""):
			return nil, fmt.Errorf(`line %d: accounts needs a list: begin each account with "- "`, e.Line)
		case e.Key == "accounts":
			for _, item := range e.Children {
				f.accounts = append(f.accounts, readAccount(item))
			}
		case e.Key == "globalWhiteRemoteAddresses":
			for _, address := range append(e.Children, e) {
				if address.Text != "" {
					f.lines = append(f.lines, aclLine{address.Line, "white address " + address.Text, leftOut, whiteListResult})
				}
			}
		case e.Key == "dataVersion":
			f.lines = append(f.lines, aclLine{e.Line, e.Key, leftOut, "only RocketMQ needs it"})
		case slices.Contains(accountFields, e.Key):
			return nil, fmt.Errorf("line %d: %s belongs to an account: indent it below accounts", e.Line, e.Key)
		default:
			f.lines = append(f.lines, aclLine{e.Line, "unknown section", leftOut, "ACL 1.0 has accounts and globalWhiteRemoteAddresses"})
		}
	}
	if len(f.accounts) == 0 {
		return nil, errors.New(`has no accounts: a plain_acl.yml lists them below "accounts:"`)
	}
	f.dropRepeats()
	f.refuseNamesakes()
	return f, nil
}

// dropRepeats leaves out an account that would import the same as an earlier one. ACL 1.0 needs such a repeat for a second whiteRemoteAddress.
func (f *aclFile) dropRepeats() {
	first := map[string]*aclAccount{}
	f.accounts = slices.DeleteFunc(f.accounts, func(a *aclAccount) bool {
		name := strings.ToLower(a.Name)
		other := cmp.Or(first[name], a)
		first[name] = other
		if other == a || !a.agreesWith(other) {
			return false
		}
		for _, l := range a.lines {
			if l.Status == imported {
				l.Status, l.Result = leftOut, fmt.Sprintf("repeats the account of line %d", other.lines[0].Line)
			}
			f.lines = append(f.lines, l)
		}
		return true
	})
}

// agreesWith reports whether two accounts have no fault, and the same secret, role and rules.
func (a *aclAccount) agreesWith(b *aclAccount) bool {
	sorted := func(rules []access.Rule) (texts []string) {
		for _, r := range rules {
			texts = append(texts, r.String())
		}
		slices.Sort(texts)
		return texts
	}
	return !a.hasFailed() && !b.hasFailed() && a.Secret == b.Secret && a.Administrator == b.Administrator && slices.Equal(sorted(a.Rules), sorted(b.Rules))
}

// refuseNamesakes fails accounts with the same name, because nothing says which of them is meant.
func (f *aclFile) refuseNamesakes() {
	first := map[string]*aclAccount{}
	for _, a := range f.accounts {
		name := strings.ToLower(a.Name)
		if other := first[name]; other == nil {
			first[name] = a
		} else if name != "" {
			const why = "line %d has the same accessKey, in which case does not count here, and the two accounts differ: keep one of them"
			a.fail(fmt.Sprintf(why, other.lines[0].Line))
			other.fail(fmt.Sprintf(why, a.lines[0].Line))
		}
	}
}

func (a *aclAccount) add(line int, entry, status, result string) {
	a.lines = append(a.lines, aclLine{line, entry, status, result})
}

// fail marks the account as a whole.
func (a *aclAccount) fail(why string) { a.lines[0].Status, a.lines[0].Result = failed, why }

func (a *aclAccount) hasFailed() bool {
	return slices.ContainsFunc(a.lines, func(l aclLine) bool { return l.Status == failed })
}

func readAccount(item daemon.Element) *aclAccount {
	a, fields := &aclAccount{}, map[string]daemon.Element{}
	a.add(item.Line, "account", imported, "")
	if !item.Mapping {
		a.fail(`an account needs lines of "name: value", with a space after the colon`)
		return a
	}
	for _, e := range item.Children {
		isList := strings.HasSuffix(e.Key, "Perms")
		switch first, twice := fields[e.Key]; {
		case !slices.Contains(accountFields, e.Key): // it may be a mistyped denial, or a part of a secret
			a.add(e.Line, "unknown field", failed, "an account has the fields "+strings.Join(accountFields, ", "))
		case twice:
			a.add(e.Line, e.Key, failed, fmt.Sprintf("line %d sets it already", first.Line))
		case isList && (e.Mapping || e.Text != ""):
			a.add(e.Line, e.Key, failed, `needs a list, with lines like "- orders=PUB"`)
		case !isList && (e.Mapping || e.List):
			a.add(e.Line, e.Key, failed, "needs a single value: put it in quotes if it begins with a bracket")
		default:
			fields[e.Key] = e
		}
	}
	a.readCredentials(fields["accessKey"], fields["secretKey"])
	a.readAdmin(fields["admin"])
	if e := fields["whiteRemoteAddress"]; e.Text != "" {
		a.add(e.Line, e.Key+": "+e.Text, leftOut, whiteListResult)
	}
	a.readPermissions(fields)
	return a
}

func (a *aclAccount) readCredentials(name, secret daemon.Element) {
	a.Name, a.Secret = name.Text, secret.Text
	invisible := func(r rune) bool { return r == utf8.RuneError || !unicode.IsPrint(r) }
	if words := strings.Fields(name.Text); len(words) > 0 { // a secret in a line that is indented too far becomes a further word
		a.lines[0].Line, a.lines[0].Entry = name.Line, "accessKey: "+words[0]
	}
	switch {
	case name.Text == "":
		a.fail("it has no accessKey")
	case secret.Text == "":
		a.fail("it has no secretKey; one that begins with # or ! needs quotes")
	case strings.ContainsFunc(name.Text, unicode.IsSpace):
		a.fail("the name of a user has no spaces")
	case placeholder.MatchString(secret.Text):
		a.add(secret.Line, secret.Key, failed, "is a placeholder that nobody filled in")
	case strings.ContainsFunc(secret.Text, invisible):
		a.add(secret.Line, secret.Key, failed, "has an invisible character, or is not UTF-8: type it again, and save the file in that encoding")
	case secret.Typed && !plainNumber.MatchString(secret.Text):
		a.add(secret.Line, secret.Key, imported, "its key, exactly as written, although YAML can read this as a number, date or boolean")
	default:
		a.add(secret.Line, secret.Key, imported, "its key")
	}
}

func (a *aclAccount) readAdmin(e daemon.Element) {
	switch strings.ToLower(e.Text) {
	case "":
	case "true", "yes", "on":
		a.Administrator = true
		a.add(e.Line, "admin: "+e.Text, imported, "the role administrator, which may do everything, also manage users; it has no password")
	case "false", "no", "off":
		a.add(e.Line, "admin: "+e.Text, imported, "the role service")
	default:
		a.add(e.Line, "admin", failed, "is neither true nor false")
	}
}

// permission is a line that allows some actions on a resource, and denies the others.
type permission struct {
	line     int
	entry    string
	resource string
	value    string
}

// readPermissions turns defaults into rules of the policy Default, and named topics and groups into rules of the policy Custom.
func (a *aclAccount) readPermissions(fields map[string]daemon.Element) {
	var all []permission
	for _, d := range [][2]string{{"defaultTopicPerm", "Topic:*"}, {"defaultGroupPerm", "Group:*"}} {
		if e := fields[d[0]]; e.Text != "" {
			all = append(all, permission{e.Line, e.Key + ": " + e.Text, d[1], e.Text})
		}
	}
	all = slices.Concat(all, a.namedPermissions("Group:", fields["groupPerms"]), a.namedPermissions("Topic:", fields["topicPerms"]))
	last := map[string]int{}
	for i, p := range all {
		last[p.resource] = i
	}
	byDefault, _ := allowedActions("Topic:*", fields["defaultTopicPerm"].Text)
	for i, p := range all {
		switch {
		case a.Administrator:
			a.add(p.line, p.entry, leftOut, "no rule restricts an administrator")
		case last[p.resource] != i:
			a.add(p.line, p.entry, leftOut, fmt.Sprintf("line %d replaces it", all[last[p.resource]].line))
		default:
			a.addRules(p, byDefault)
		}
	}
}

func (a *aclAccount) namedPermissions(kind string, list daemon.Element) (all []permission) {
	for _, e := range list.Children {
		name, value, _ := strings.Cut(e.Text, "=")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		p := permission{e.Line, list.Key + ": " + e.Text, kind + name, value}
		if group, ok := strings.CutPrefix(p.resource, "Topic:"+message.RetryPrefix); ok { // ACL 1.0 keeps a group under this name
			p.resource = "Group:" + group
		}
		switch {
		case e.Text == "" && !e.Mapping && !e.List:
		case name == "" || value == "" || strings.Contains(value, "="):
			a.add(e.Line, list.Key, failed, "needs the form NAME=PERMISSION, as in orders=PUB")
		case strings.Contains(name, "*"):
			a.add(e.Line, p.entry, leftOut, "ACL 1.0 has no wildcards, so it had no effect; `metaq access rule set` takes prefixes")
		default:
			all = append(all, p)
		}
	}
	return all
}

// allowedActions reads a permission. ACL 1.0 takes every value that it does not know for DENY, also one in lower case.
func allowedActions(resource, value string) (actions []string, known bool) {
	actions, known = map[string][]string{"DENY": nil, "PUB": {"Pub"}, "SUB": {"Sub"}, "PUB|SUB": {"Pub", "Sub"}, "SUB|PUB": {"Pub", "Sub"}}[strings.TrimSpace(value)]
	if strings.HasPrefix(resource, "Group:") { // nothing is published to a group
		actions = slices.DeleteFunc(actions, func(action string) bool { return action == "Pub" })
	}
	return actions, known
}

// addRules translates a permission. byDefault are the actions that the account has on topics without a line.
func (a *aclAccount) addRules(p permission, byDefault []string) {
	actions, known := allowedActions(p.resource, p.value)
	rules := []access.Rule{{Policy: "Custom", Resource: p.resource, Actions: actions, Decision: "Allow"}}
	isDefault := strings.HasSuffix(p.resource, ":*")
	if isDefault {
		rules[0].Policy = "Default"
	}
	lacking := slices.DeleteFunc(slices.Clone(byDefault), func(action string) bool { return slices.Contains(actions, action) })
	switch {
	case len(actions) == 0:
		rules[0].Actions, rules[0].Decision = []string{"All"}, "Deny"
	case !isDefault && len(lacking) > 0 && strings.HasPrefix(p.resource, "Topic:"):
		// In ACL 1.0 a named topic never falls back to the default. Here an action without a Custom rule does.
		rules = append(rules, access.Rule{Policy: "Default", Resource: p.resource, Actions: lacking, Decision: "Deny"})
	}
	var shown []string
	for _, r := range rules {
		if _, err := r.Normalize(); err != nil {
			a.add(p.line, p.entry, failed, err.Error())
			return
		}
		shown = append(shown, r.String())
	}
	if !known {
		shown = append(shown, "ACL 1.0 takes all but PUB, SUB and PUB|SUB for DENY")
	}
	a.Rules = append(a.Rules, rules...)
	a.add(p.line, p.entry, imported, strings.Join(shown, "; "))
}

// report lists all lines in the order of the file. The other lines of an account that has failed are left out.
func (f *aclFile) report() []aclLine {
	all := slices.Clone(f.lines)
	for _, a := range f.accounts {
		hasFailed := a.hasFailed()
		for _, l := range a.lines {
			if hasFailed && l.Status == imported {
				l.Status, l.Result = leftOut, "the account has failed"
			}
			all = append(all, l)
		}
	}
	slices.SortStableFunc(all, func(a, b aclLine) int { return cmp.Compare(a.Line, b.Line) })
	return all
}
