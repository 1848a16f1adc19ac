package console

import (
	"net/url"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/protocols/httpapi"
	"github.com/metaqio/metaq/internal/usecases/signon"
)

const (
	signOnCookie = "metaq_sign_on" // the secret of the attempt, and the page to go to afterwards
	signOnTime   = 10 * time.Minute
	maxNext      = 2000 // bytes of that page's address; browsers drop a cookie of more than 4 KiB
)

// beginSignOn sends the browser to the provider.
func (v *view) beginSignOn() (*ui.Page, error) {
	if v.SignOn == nil {
		return v.notFound()
	}
	if v.ExternalURL != "" && v.Param("moved") == "" { // the cookie has to be set where the browser will return
		return v.redirect(v.ExternalURL + kit.With(at("sign-on"), "next", v.next(), "moved", "1"))
	}
	secret := signon.NewSecret()
	address, err := v.SignOn.Begin(v.ctx, v.attempt(secret))
	if err != nil {
		return v.signInForm(err), nil
	}
	next := url.QueryEscape(v.next())
	if len(next) > maxNext {
		next = ""
	}
	v.setCookie(signOnCookie, secret+":"+next, signOnTime)
	return v.redirect(address)
}

// finishSignOn is where the provider sends the browser back.
func (v *view) finishSignOn() (*ui.Page, error) {
	if v.SignOn == nil {
		return v.notFound()
	}
	secret, next, _ := strings.Cut(kit.Cookie(v.r, signOnCookie), ":")
	next, _ = url.QueryUnescape(next) // what is malformed leads to the overview
	query := v.r.URL.Query()
	v.r.Form.Set("next", next)
	v.r.URL = &url.URL{Path: at("sign-in"), RawQuery: url.Values{"next": {v.next()}}.Encode()} // links must not repeat the code
	person, err := v.SignOn.Finish(v.ctx, v.attempt(secret), query)
	if err != nil {
		return v.signInForm(err), nil
	}
	v.setCookie(signOnCookie, "", -time.Second)
	session, err := v.Access.SignOn(v.ctx, v.caller, person)
	if err != nil {
		return v.signInForm(err), nil
	}
	v.setCookie(httpapi.SessionCookie, session.Secret, session.Expires.Sub(v.Now()))
	return v.redirect(v.next())
}

// attempt describes a sign-on whose redirect URL is based on external-url, or else on the browser's address. The provider accepts only
// registered URLs.
func (v *view) attempt(secret string) signon.Attempt {
	origin := v.ExternalURL
	switch {
	case origin != "":
	case v.encrypted():
		origin = "https://" + v.r.Host
	default:
		origin = "http://" + v.r.Host
	}
	return signon.Attempt{Secret: secret, ReturnURL: origin + at("sign-on", "done")}
}
