package console_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/protocols/console"
)

var (
	refusalNotice = regexp.MustCompile(`notice bad"><div><strong>(Not signed in|Not allowed|Not found|Not possible now|No answer|Refused)</strong>`)
	mainForms     = regexp.MustCompile(`(?s)<form (method="post"|class="filters").*?</form>`)
	formControls  = regexp.MustCompile(`(?s)<input [^>]*>|<select .*?</select>|<textarea .*?</textarea>`)
	controlName   = regexp.MustCompile(` name="([^"]*)"`)
	// The first of these that matches has the value of a control.
	controlValues = []*regexp.Regexp{
		regexp.MustCompile(`(?s)^<textarea [^>]*>(.*)</textarea>`), regexp.MustCompile(`value="([^"]*)" selected`), regexp.MustCompile(`value="([^"]*)"`),
	}
	selectionButtons = regexp.MustCompile(`formaction="/console/([^"]*)"`)
	firstCheckbox    = regexp.MustCompile(`type="checkbox" name="([^"]*)" value="([^"]*)"`)
	actionSubject    = regexp.MustCompile(`</h1><p>([^<]*)</p>`)
)

// pressOrder puts actions that take other buttons away behind those buttons. Other actions have the rank 0.
var pressOrder = map[string]int{
	"take": -2, "release": -2, "skip": -1, "reset": 1, "transfer": 1, "end": 2, "revoke": 2, "routing/bindings/{name}/remove": 2,
	"queues/{name}/purge": 1, "queues/{name}/delete": 2, "purge": 3, "delete": 3, "remove": 4,
}

// button is a link or a button, and the page that has it.
type button struct{ page, address string }

// presser is a user who follows every link and presses every button.
type presser struct {
	*browser
	root           *browser // an administrator
	user, password string
	hook           string
	actions        *http.ServeMux
	pressed        map[string]bool // by route
	names          int
}

func (a answer) refused() bool {
	return a.status != http.StatusOK || refusalNotice.MatchString(a.html)
}

// targets are the addresses of the links of a page, and of the buttons of its table with the first row selected.
func (a answer) targets() []string {
	list := a.links("")
	for _, m := range selectionButtons.FindAllStringSubmatch(a.html, -1) {
		box := firstCheckbox.FindStringSubmatch(a.html)
		list = append(list, html.UnescapeString(m[1])+"?"+box[1]+"="+url.QueryEscape(html.UnescapeString(box[2])))
	}
	return list
}

// route returns the route of an action, or "" for a page.
func (p *presser) route(address string) string {
	_, pattern := p.actions.Handler(httptest.NewRequest(http.MethodGet, "/"+address, nil))
	return strings.TrimPrefix(pattern, "/")
}

func (p *presser) isOffered(b button) bool {
	return slices.Contains(p.get(b.page).targets(), b.address)
}

// check reports a refusal, unless the state has changed meanwhile and the page no longer offers the button.
func (p *presser) check(b button, a answer) bool {
	if a.refused() && p.isOffered(b) {
		p.Errorf("%q offers %q, which ends with %d:%.500s", b.page, b.address, a.status, a.text())
	}
	return !a.refused()
}

// explore follows all links, and returns the buttons of actions. Addresses that differ only in their order, range and the like count once.
func (p *presser) explore(first ...string) (buttons []button) {
	var queue []button
	for _, address := range first {
		queue = append(queue, button{address, address})
	}
	for seen := map[string]bool{}; len(queue) > 0; queue = queue[1:] {
		b := queue[0]
		address, query, _ := strings.Cut(b.address, "?")
		values, err := url.ParseQuery(query)
		require.NoError(p, err)
		isAction, key := p.route(b.address) != "", b.address
		if !isAction {
			maps.DeleteFunc(values, func(name string, _ []string) bool {
				return !slices.Contains([]string{"topic", "group", "show", "state", "threads", "download", "page"}, name)
			})
			key = address + "?" + values.Encode()
		}
		if seen[key] {
			continue
		}
		seen[key] = true
		if isAction {
			buttons = append(buttons, b)
		} else if a := p.get(b.address); p.check(b, a) {
			for _, target := range a.targets() {
				queue = append(queue, button{b.address, target})
			}
		}
	}
	return buttons
}

// fill returns the values that a form submits, with valid input for the required fields that are empty.
func (p *presser) fill(page answer, form string) url.Values {
	p.names++
	input := map[string]string{
		"name": fmt.Sprint("new-", p.names), "topic": "own", "subject": "own", "to": "earliest", "group": "failing", "user": "shop", "resource": "Topic:own", "actions": "pub",
		"owner": cmp.Or(p.user, "root"), "old": p.password, "new": p.password, "address": p.hook,
	}
	if strings.HasPrefix(page.address, "routing/bindings-new") {
		input["from"], input["to"] = "own", "inbox"
	}
	if m := actionSubject.FindStringSubmatch(page.html); m != nil {
		input["confirm"] = html.UnescapeString(m[1])
	}
	values := url.Values{}
	for _, control := range formControls.FindAllString(form, -1) {
		name, value := controlName.FindStringSubmatch(control), ""
		if name == nil {
			continue
		}
		if i := slices.IndexFunc(controlValues, func(r *regexp.Regexp) bool { return r.MatchString(control) }); i >= 0 {
			value = html.UnescapeString(controlValues[i].FindStringSubmatch(control)[1])
		}
		if value == "" && (strings.Contains(control, ` required=""`) || name[1] == "max") {
			value = cmp.Or(input[name[1]], "1")
		}
		values.Set(name[1], value)
	}
	if strings.HasPrefix(page.address, "routing/") && values.Has("discard") {
		values.Set("discard", "true")
	}
	return values
}

// changeCount counts the audited changes, and the stored messages of the topic to which buttons send.
func (p *presser) changeCount() string {
	var changes struct{ Items []struct{ ID string } }
	var own struct{ Messages int }
	p.root.api(http.MethodGet, "/audit?limit=1&class=changes", "", &changes)                       // showing a sent message is audited too
	_ = json.Unmarshal([]byte(p.root.do(http.MethodGet, "/api/v1/topics/own", "", "").html), &own) // the topic is deleted at the end
	return fmt.Sprint(changes, own)
}

// pressAgain submits a form that has succeeded as a double click does, and then as a page does that has been open for too long.
func (p *presser) pressAgain(address string, form url.Values, first answer) {
	before := p.changeCount()
	submit := func() answer {
		return p.do(http.MethodPost, "/console/"+address, "application/x-www-form-urlencoded", form.Encode())
	}
	again := submit()
	require.Equal(p, []any{first.status, first.address, first.code()}, []any{again.status, again.address, again.code()}, address)
	form.Set("ticket", "of-another-leader")
	require.NotEqual(p, http.StatusOK, submit().status, address)
	require.Equal(p, before, p.changeCount(), address)
}

// press opens an action, makes its dry run if it needs one, and confirms it.
func (p *presser) press(b button) {
	a := p.get(b.address)
	if forms := mainForms.FindAllString(a.html, -1); len(forms) == 1 && strings.HasPrefix(forms[0], `<form class="filters"`) {
		address, _, _ := strings.Cut(b.address, "?")
		a = p.get(address + "?" + p.fill(a, forms[0]).Encode())
	}
	if forms := mainForms.FindAllString(a.html, -1); len(forms) > 0 && strings.HasPrefix(forms[len(forms)-1], `<form method="post"`) {
		address, form := a.address, p.fill(a, forms[len(forms)-1])
		a = p.do(http.MethodPost, "/console/"+address, "application/x-www-form-urlencoded", form.Encode())
		if !a.refused() && !strings.HasPrefix(a.address, "sign-in") {
			p.pressAgain(address, form, a)
		}
	} else if a.status == http.StatusOK {
		a.status = http.StatusNoContent // there is nothing to confirm
	}
	if strings.HasPrefix(a.address, "sign-in") {
		p.signIn()
	}
	if p.check(b, a) {
		p.pressed[p.route(b.address)] = true
	}
}

func (p *presser) signIn() { p.act("sign-in", "name", p.user, "password", p.password) }

// furnishOddities adds what actions are refused for, and things that belong to a user.
func (b *browser) furnishOddities(owner string) {
	for kind, name := range map[string]string{"topic": "own", "group": "own-group"} {
		b.act("applications/new", "kind", kind, "name", name, "owner", owner, "purpose", "x", "rate", "1")
	}
	for _, topic := range []string{"own", "read-only", "ended", "claimed", "deleted"} {
		b.act("messages/send", "topic", topic, "body", "x")
	}
	b.act("groups/own-group/reset?topic=own&to=earliest")
	b.act("alarms/rules/edit", "kind", "group-held", "subject", "own-group", "threshold", "0", "for", "0")
	b.act("alarms/silences/new", "kind", "lag", "subject", "own-group", "hours", "1")
	b.act("groups/own-group/hold")
	b.act("topics/read-only/edit", "writable", "false")
	b.act("applications/adopt", "kind", "topic", "name", "ended", "owner", owner, "purpose", "x", "rate", "1")
	b.act("applications/topic/ended/end")
	b.act("applications/adopt", "kind", "topic", "name", "claimed", "owner", "root", "purpose", "x", "rate", "99")

	c := b.client()
	b.consume(c, "dissolved", "deleted", "", func(*client.Delivery) error { return client.DeadLetter(errors.New("no")) })
	b.await("alarms", "New dead letters · dissolved")
	require.NoError(b, c.Close())
	b.act("groups/dissolved/delete", "confirm", "dissolved")
	b.act("topics/deleted/delete", "confirm", "deleted")
	b.await("alarms?state=firing", "is held · own-group")
	b.await("topics?show=system", "%DLQ%failing")
}

// newPresser starts a furnished server, with a user who has a role. Without a role, the server has no users.
func newPresser(t *testing.T, role string, strict bool, pressed map[string]bool) *presser {
	root := startWithKafka(t)
	p := &presser{browser: root, root: root, hook: root.acceptingHook(), actions: http.NewServeMux(), pressed: pressed}
	for _, pattern := range console.Actions {
		p.actions.Handle("/"+pattern, http.NotFoundHandler())
	}
	if role != "" {
		p.user, p.password = "root", root.becomeAdministrator()
		root.furnishAccess()
		password := root.act("people/new", "name", "mei", "role", strings.Replace(role, "administrator", "developer", 1)).code()
		if role != "administrator" {
			p.browser, p.user, p.password = root.another(), "mei", password
			p.signIn()
		}
		root.act("keys/service", "name", "printer", "owner", "mei")
	}
	root.furnishMessaging()
	root.furnishOddities("mei")
	root.furnishRouting("mei")
	if strict {
		root.api(http.MethodPut, "/environment", `{"name":"live","mode":"controlled","rules":[{"check":"rate","max":10}]}`, nil)
		root.api(http.MethodPut, "/access/mode", `{"mode":"true","force":true}`, nil)
	}
	return p
}

// TestNoButtonCanOnlyRefuse presses every button with valid input: once, twice and late. A strict server has a controlled environment, and requires authentication.
func TestNoButtonCanOnlyRefuse(t *testing.T) {
	servers := []struct {
		role   string
		strict bool
	}{{"", false}, {"viewer", false}, {"developer", false}, {"developer", true}, {"operator", true}, {"administrator", false}}
	pressed, ran := map[string]bool{}, 0
	for _, s := range servers {
		t.Run(fmt.Sprintf("%s,strict=%t", cmp.Or(s.role, "no users"), s.strict), func(t *testing.T) {
			ran++
			p := newPresser(t, s.role, s.strict, pressed)
			buttons := p.explore("", "topics?show=system", "messages?topic=own")
			if s.strict { // of two buttons that exclude each other, the other one comes first
				slices.Reverse(buttons)
			}
			rank := func(b button) int {
				return cmp.Or(pressOrder[p.route(b.address)], pressOrder[path.Base(p.route(b.address))])
			}
			slices.SortStableFunc(buttons, func(a, b button) int { return rank(a) - rank(b) })
			for _, b := range buttons {
				p.press(b)
			}
		})
	}
	if ran == len(servers) {
		pressed["dead-letters/{name}/stop"] = true                       // offered only while a resend runs
		pressed["storage/give-up"] = true                                // offered only while segments wait for the archive
		pressed["storage/claim"], pressed["storage/disown"] = true, true // offered only in a copy of a server
		pressed["transactions/{shard}/{position}/resume"] = true         // see TestAbandonedTransactionsAreResumedOrDismissed
		pressed["transactions/{shard}/{position}/dismiss"] = true
		require.ElementsMatch(t, console.Actions, slices.Collect(maps.Keys(pressed)))
	}
}

func TestButtonsOfOwnersStay(t *testing.T) {
	p := newPresser(t, "developer", true, nil)
	for page, want := range map[string]string{
		"alarms/rules": "alarms/rules/reset?kind=group-held&subject=own-group", "alarms/silences": "alarms/silences/new?kind=lag-age&subject=own-group",
		"topics": "applications/new?kind=topic", "topics/read-only": "applications/adopt?kind=topic&name=read-only",
		p.get("alarms?subject=own-group&kind=group-held").links("alarms/group-held")[0]: "/take",
	} {
		require.Contains(t, strings.Join(p.get(page).links(""), " "), want, page)
	}
	require.NotContains(t, p.get("people/tokens/new").html, `value="operator"`)
	p.get("topics/own")
	require.NotContains(t, p.get("keys/denials").text(), "mei", "choosing the buttons of a page is no request")
}
