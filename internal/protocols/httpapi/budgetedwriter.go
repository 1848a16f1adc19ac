package httpapi

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/jsonout"
	"github.com/metaqio/metaq/internal/base/memory"
)

// transferBytes is how much of a body is read or written at a time, so that a client's progress shows.
const transferBytes = 256 << 10

// budgetedWriter is the response writer of a request that this node serves, together with the request's memory reservation.
type budgetedWriter struct {
	slidingDeadlineWriter
	memory memory.Reservation
	failed bool // a write has failed
}

func (a *API) newBudgetedWriter(ctx context.Context, w http.ResponseWriter, client netip.Addr) *budgetedWriter {
	budgeted := &budgetedWriter{slidingDeadlineWriter: slidingDeadlineWriter{w}}
	a.opts.Router.Memory().BeginIn(ctx, &budgeted.memory, client, budgeted)
	return budgeted
}

func (w *budgetedWriter) Write(p []byte) (written int, err error) {
	if len(p) == 0 {
		return w.slidingDeadlineWriter.Write(p)
	}
	defer w.memory.Transferred()
	for part := range slices.Chunk(p, transferBytes) {
		w.memory.Transfer(len(part))
		n, err := w.slidingDeadlineWriter.Write(part)
		written += n
		if err != nil {
			w.failed = true
			return written, err
		}
	}
	return written, nil
}

// FlushError is for [http.ResponseController].
func (w *budgetedWriter) FlushError() error {
	w.memory.Transfer(0)
	defer w.memory.Transferred()
	return http.NewResponseController(w.slidingDeadlineWriter).Flush()
}

// Interrupt implements [memory.Peer].
func (w *budgetedWriter) Interrupt() {
	if forwarded, ok := w.ResponseWriter.(*forwardedAnswer); ok {
		forwarded.interrupt()
		return
	}
	c, now := http.NewResponseController(w.ResponseWriter), time.Now()
	_, _ = c.SetReadDeadline(now), c.SetWriteDeadline(now) // a writer without deadlines does not block
}

// writeJSON writes a value and a line end. An answer with long messages is encoded in pieces.
func writeJSON(w io.Writer, v any) error {
	const longAnswerBytes = 64 << 10
	if budgeted, ok := w.(*budgetedWriter); ok && budgeted.memory.Bytes() > longAnswerBytes {
		if err := jsonout.Stream(w, v, json.Marshal); err != nil && !budgeted.failed {
			return err
		}
		_, _ = io.WriteString(w, "\n")
		return nil
	}
	data, err := jsonout.Marshal(v)
	_, _ = w.Write(append(data, '\n')) // huma would panic because the client is gone
	return err
}
