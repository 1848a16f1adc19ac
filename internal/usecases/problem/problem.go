package problem

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

// MediaType is the media type of a [Problem].
const MediaType = "application/problem+json"

// Starting is the code with which a server refuses all requests until it is open.
const Starting = "starting"

// Problem says why a request has failed.
type Problem struct {
	Status  int    `json:"status"`
	Title   string `json:"title" doc:"The name of the status."`
	Code    string `json:"code" doc:"A stable name for programs, such as topic-not-found."`
	Cause   string `json:"detail" doc:"The cause, for people."`
	Limit   string `json:"limit,omitempty" doc:"The limit that was hit."`
	Setting string `json:"setting,omitempty" doc:"The setting that changes the outcome."`
	Next    string `json:"next,omitempty" doc:"What to do."`

	RetryAfterMillis int64 `json:"retry_after_ms,omitempty" doc:"When a rate limit will let the request pass. The header Retry-After has it in whole seconds."`

	Items json.RawMessage `json:"items,omitempty" doc:"Of a batch or a publish: the outcome of each message, as in a successful answer."`
}

// maxCause bounds the characters of a cause, which may quote what a client has sent.
const maxCause = 2000

// New creates a problem for an error that does not come from a use case.
func New(status int, code, cause, next string) *Problem {
	return &Problem{Status: status, Title: http.StatusText(status), Code: code, Cause: fmt.Sprintf("%.*s", maxCause, cause), Next: next}
}

// WithItems returns a copy with the outcomes of a request's parts.
func (p *Problem) WithItems(items any) *Problem {
	with := *p
	with.Items, _ = json.Marshal(items) // results consist of texts and numbers
	return &with
}

// DecodeItems fills a pointer to a slice with the Items of a problem that a server has sent, and reports whether err has any.
func DecodeItems(err error, into any) bool {
	p, ok := errors.AsType[*Problem](err)
	return ok && json.Unmarshal(p.Items, into) == nil
}

// Error is the cause and the next step.
func (p *Problem) Error() string {
	if p.Next == "" || strings.Contains(p.Cause, p.Next) {
		return p.Cause
	}
	return strings.TrimSuffix(p.Cause, ".") + "; " + p.Next
}

// GetStatus tells the API's library the status.
func (p *Problem) GetStatus() int { return p.Status }

// ContentType tells the API's library the media type.
func (*Problem) ContentType(string) string { return MediaType }

// SetHeaders sets the response headers that the problem's status requires.
func (p *Problem) SetHeaders(h http.Header) {
	switch p.Status {
	case http.StatusUnauthorized:
		h.Set("WWW-Authenticate", "Bearer")
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		h.Set("Retry-After", strconv.FormatInt(max((p.RetryAfterMillis+999)/1000, 1), 10))
	}
}

// Write answers a request with an error.
func Write(w http.ResponseWriter, err error) {
	p, h := Of(err), w.Header()
	p.SetHeaders(h)
	h.Set("Content-Type", MediaType)
	h.Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(p.Status)
	_ = json.NewEncoder(w).Encode(p) // it fails only if the client is gone
}
