package httpapi

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/metaqio/metaq/internal/base/jsonout"
)

// writeTime is how long a client may take for each part of an answer.
const writeTime = 30 * time.Second

// longAnswer may take any time, as long as the client keeps reading.
type longAnswer struct{ http.ResponseWriter }

func (w longAnswer) Write(p []byte) (int, error) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTime)) // a writer without deadlines needs none moved
	return w.ResponseWriter.Write(p)
}

// Unwrap is for [http.ResponseController].
func (w longAnswer) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// EventStream is an answer that consists of server-sent events.
type EventStream struct{ w longAnswer }

// Events prepares such an answer. Nothing is written before the first event.
func Events(w http.ResponseWriter) *EventStream {
	w.Header().Set("Content-Type", eventsType)
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no")
	return &EventStream{longAnswer{w}}
}

// Send sends v as JSON, at once. id, unless empty, is what a client that reconnects says in Last-Event-ID. Neither it nor event has a line break.
func (s *EventStream) Send(event, id string, v any) error {
	if id != "" {
		id = "id: " + id + "\n"
	}
	if _, err := fmt.Fprintf(s.w, "event: %s\n%sdata: ", event, id); err != nil {
		return err
	}
	if err := jsonout.Stream(s.w, v, json.Marshal); err != nil {
		return err
	}
	if _, err := io.WriteString(s.w, "\n\n"); err != nil {
		return err
	}
	return http.NewResponseController(s.w).Flush()
}
