package console

import (
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

const (
	themeCookie = "metaq_theme"
	doneCookie  = "metaq_done" // carries the result of an action to the next page
)

func (v *view) frame() *ui.Frame {
	prefer := func(name, value string) string {
		return kit.With(at("preferences"), name, value, "next", v.r.URL.RequestURI())
	}
	other := ui.Link{Text: "中文", Icon: "language", URL: prefer("language", string(kit.Chinese))}
	if v.Language == kit.Chinese {
		other.Text, other.URL = "English", prefer("language", string(kit.English))
	}
	f := &ui.Frame{
		Root: root, Language: string(v.Language), Environment: v.environmentBadge(),
		Tools: []ui.Link{other, {Text: v.T("Dark"), Icon: "dark", URL: prefer("theme", "dark")}, {Text: v.T("Light"), Icon: "light", URL: prefer("theme", "light")}},
		Words: ui.Words{
			Skip: v.T("Skip to content"), Menu: v.T("Menu"), Search: v.T("Find a topic, group, message ID or key"), Copy: v.T("Copy"), Copied: v.T("Copied"),
			Pause: v.T("Pause updates"), Resume: v.T("Resume updates"), Stale: v.T("The server does not answer. What you see may be out of date."),
			Show: v.T("Show"), ShowAll: v.T("Show all rows"), Hide: v.T("Show less"),
		},
	}
	if theme := kit.Cookie(v.r, themeCookie); theme == "dark" || theme == "light" {
		f.Theme = theme
	}
	if f.Done, _ = url.QueryUnescape(kit.Cookie(v.r, doneCookie)); f.Done != "" {
		v.setCookie(doneCookie, "", -time.Second)
	}
	if v.may(admission.View) {
		f.Cluster, f.Menu = v.Cluster, v.menu()
		f.Footer = v.T("MetaQ %s · Times are in %s", v.Version, v.Zone())
	}
	if v.caller.User != "" {
		f.Tools = append(f.Tools, ui.Link{Text: v.caller.User, Icon: "people", URL: at("account")})
	}
	return f
}

func (v *view) menu() []ui.Section {
	overview := ui.Link{Text: v.T("Overview"), Icon: "overview", URL: root, Current: v.r.URL.Path == root}
	return []ui.Section{
		{Links: []ui.Link{overview, v.entry("Alarms", "alarms")}},
		{Title: v.T("Messaging"), Links: []ui.Link{
			v.entry("Topics", "topics"), v.entry("Groups", "groups"), v.entry("Messages", "messages"), v.entry("Dead letters", "dead-letters"),
			v.entry("Delayed messages", "delayed"), v.entry("Transactions", "transactions"), v.entry("Routing", "routing"), v.entry("AMQP queues", "queues"),
		}},
		{Title: v.T("Cluster"), Links: []ui.Link{
			v.entry("Clients", "clients"), v.entry("Nodes", "nodes"), v.entry("Storage", "storage"), v.entry("Limits", "limits"), v.entry("Settings", "settings"),
		}},
		{Title: v.T("Administration"), Links: []ui.Link{
			v.entry("Approvals", "applications"), v.entry("People and tokens", "people"), v.entry("Keys and rules", "keys"),
			v.entry("Environment", "environment"), v.entry("Changes", "changes"),
		}},
	}
}

func (v *view) entry(title kit.Phrase, name string) ui.Link {
	return ui.Link{Text: v.T(title), Icon: name, URL: at(name), Current: strings.HasPrefix(v.r.URL.Path, at(name))}
}

// preferences keeps language and theme in the browser.
func (v *view) preferences() (*ui.Page, error) {
	for param, name := range map[string]string{"language": kit.LanguageCookie, "theme": themeCookie} {
		if value := v.Param(param); value != "" {
			v.setCookie(name, url.QueryEscape(ui.Clip(16, value)), 365*24*time.Hour)
		}
	}
	return v.redirect(v.next())
}

// next returns the URL that the user wanted to open, provided that it is within the console.
func (v *view) next() string {
	u, err := url.ParseRequestURI(v.Param("next"))
	if err != nil || u.Host != "" || !strings.HasPrefix(u.Path, root) || u.Path != path.Clean(u.Path) {
		return root
	}
	return u.RequestURI()
}

// setCookie sets a cookie, or deletes it if its life is negative. It is Secure if the browser uses HTTPS: over HTTP, browsers would drop such a cookie.
func (v *view) setCookie(name, value string, life time.Duration) {
	http.SetCookie(v.w, &http.Cookie{Name: name, Value: value, Path: "/", MaxAge: int(life.Seconds()), HttpOnly: true, Secure: v.encrypted(), SameSite: http.SameSiteLaxMode})
}

// encrypted reports whether the browser uses HTTPS.
func (v *view) encrypted() bool {
	return v.r.TLS != nil || v.r.Header.Get("X-Forwarded-Proto") == "https" || strings.HasPrefix(v.r.Header.Get("Origin"), "https:")
}
