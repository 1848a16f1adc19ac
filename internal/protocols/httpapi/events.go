package httpapi

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/metaqio/metaq/internal/base/jsonout"
)

// writeTime is how long a client may take to read each part of a response.
const writeTime = 30 * time.Second

// slidingDeadlineWriter is a response writer that allows a response to take any time, as long as the client keeps reading.
type slidingDeadlineWriter struct{ http.ResponseWriter }

func (w slidingDeadlineWriter) Write(p []byte) (int, error) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTime)) // a writer without deadlines needs none moved
	return w.ResponseWriter.Write(p)
}

// Unwrap is for [http.ResponseController].
func (w slidingDeadlineWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// EventStream is an answer that consists of server-sent events.
type EventStream struct{ w slidingDeadlineWriter }

// Events returns an [EventStream] that writes to w. Nothing is written before the first event.
func Events(w http.ResponseWriter) *EventStream {
	w.Header().Set("Content-Type", eventsType)
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no")
	return &EventStream{slidingDeadlineWriter{w}}
}

// Send sends v as a JSON event and flushes it. A reconnecting client sends id, unless empty, as Last-Event-ID. Neither id nor event may
// contain a line break.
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
