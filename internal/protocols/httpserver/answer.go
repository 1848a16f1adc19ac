package httpserver

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/metaqio/metaq/internal/broker/state/store"
)

// problem is the body of every error.
type problem struct {
	Error   string `json:"error"`
	Message string `json:"message"`
}

// state is the body of /healthz and /readyz.
type state struct {
	Status string `json:"status"` // ok or unavailable
	Reason string `json:"reason,omitempty"`
}

// writeJSON writes v as a JSON response that must not be cached.
func writeJSON(w http.ResponseWriter, status int, v any) {
	b, err := json.Marshal(v)
	if err != nil { // a value of ours that has no JSON
		status, b = http.StatusInternalServerError, []byte(`{"error":"internal","message":"the answer has no JSON"}`)
	}
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	w.Write(append(b, '\n')) // an error is the client's, which is gone
}

func fail(w http.ResponseWriter, status int, code, message string) {
	writeJSON(w, status, problem{Error: code, Message: message})
}

// writeState answers 200, or 503 with the reason.
func writeState(w http.ResponseWriter, why error) {
	if why != nil {
		writeJSON(w, http.StatusServiceUnavailable, state{Status: "unavailable", Reason: why.Error()})
		return
	}
	writeJSON(w, http.StatusOK, state{Status: "ok"})
}

// listQuery reads the parameters of a request for a list, and keeps the first error.
type listQuery struct {
	url.Values
	err error
}

func (q *listQuery) limit() int {
	const usual = 100
	return int(q.number("limit", 1, store.MaxListed, usual))
}

func (q *listQuery) number(name string, least, most, usual int64) int64 {
	return q.parse(name, q.Get(name), least, most, usual)
}

// parse reads a number that is the named parameter, or a part of it.
func (q *listQuery) parse(name, text string, least, most, usual int64) int64 {
	if text == "" || q.err != nil {
		return usual
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < least || n > most {
		q.err = fmt.Errorf("%s: %.40q is not a number from %d to %d", name, text, least, most)
	}
	return n
}

// refused answers 400 if a parameter is invalid.
func (q *listQuery) refused(w http.ResponseWriter) bool {
	if q.err != nil {
		fail(w, http.StatusBadRequest, "bad-request", q.err.Error())
	}
	return q.err != nil
}
