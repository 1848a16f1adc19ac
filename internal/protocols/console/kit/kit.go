package kit

import (
	"net/http"
	"time"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Refresh is the number of seconds between reloads of a page with live data.
const Refresh = 10

// Kit builds the components of the page for one request.
type Kit struct {
	Language
	// BadInput is the error of the first field that could not be parsed. Callers check it once, after reading all fields.
	BadInput error

	r   *http.Request
	now func() time.Time
}

// New returns the kit for a request. The request's form must be parsed before a field is read.
func New(r *http.Request, now func() time.Time) *Kit {
	return &Kit{Language: LanguageOf(r), r: r, now: now}
}

// Invalid returns an error for invalid input, in the user's language.
func (k *Kit) Invalid(format Phrase, args ...any) error {
	return &refusal.Error{Reason: refusal.InvalidParameter, Text: k.T(format, args...)}
}

// Cookie is the value of a cookie, or "".
func Cookie(r *http.Request, name string) string {
	c, err := r.Cookie(name)
	if err != nil {
		return ""
	}
	return c.Value
}
