package httpapi

import (
	"fmt"
	"net/http"

	"github.com/metaqio/metaq/internal/usecases/problem"
)

// checkOrigin refuses a change that a page from another origin requests. Browsers send Sec-Fetch-Site only to HTTPS and localhost. Without that
// header, Origin must match Host, which a proxy may have replaced, or else the external URL.
func (a *API) checkOrigin(r *http.Request) *problem.Problem {
	if a.origins.Check(r) == nil {
		return nil
	}
	const cause = "a page from another origin may not change anything here"
	if r.Header.Get("Sec-Fetch-Site") != "" {
		return problem.New(http.StatusForbidden, "cross-origin", cause, "use the console of this server, or a program")
	}
	origin := r.Header.Get("Origin")
	if a.conf.Load().OwnsOrigin(origin, r.Host) {
		return nil
	}
	p := problem.New(http.StatusForbidden, "cross-origin", fmt.Sprintf("%s: the Origin header %.100q does not match the Host header %.100q", cause, origin, r.Host),
		"behind a proxy, set external-url to the address that the browser uses, or have the proxy pass the Host header on with its port")
	p.Setting = "external-url"
	return p
}
