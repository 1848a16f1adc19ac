package httpapi

import (
	"net/http"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/admission"
)

// storeNames replaces the parameters topic and group of a request by stored names, before any right is checked. Use cases convert the names in
// bodies, and those whose kind another parameter gives.
func (a *API) storeNames(r *http.Request, rule routeRule) {
	query, changed := r.URL.Query(), false
	store := func(parameter string, stored func(string) string) {
		if name := r.PathValue(parameter); name != "" {
			r.SetPathValue(parameter, stored(name))
		}
		for i, name := range query[parameter] {
			query[parameter][i] = stored(name)
			changed = changed || query[parameter][i] != name
		}
	}
	store("topic", a.opts.Manage.StoredTopic)
	if rule.resource != admission.Producer && rule.resource != admission.Client { // groups of producers are stored with their dots
		store("group", names.StoredGroup)
	}
	if changed && checkText(r.URL) == nil { // encoding the query anew would hide what is malformed
		target := *r.URL
		target.RawQuery = query.Encode()
		r.URL = &target
	}
}
