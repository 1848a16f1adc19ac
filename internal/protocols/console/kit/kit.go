package kit

import (
	"net/http"
	"time"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Refresh is the seconds between reloads of a page that moves.
const Refresh = 10

// Kit makes the parts of one page.
type Kit struct {
	Language
	// BadInput is about the first field that could not be read. It is checked once, after all are read.
	BadInput error

	r   *http.Request
	now func() time.Time
}

// New makes the kit for a request, whose form is parsed before a field is read.
func New(r *http.Request, now func() time.Time) *Kit {
	return &Kit{Language: LanguageOf(r), r: r, now: now}
}

// Invalid is the error of bad input, in the reader's language.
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
