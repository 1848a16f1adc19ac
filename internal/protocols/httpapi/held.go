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

// heldAnswer is the writer of a request that this node serves, with the memory that the request holds.
type heldAnswer struct {
	longAnswer
	memory memory.Hold
	failed bool // a write
}

func (a *API) hold(ctx context.Context, w http.ResponseWriter, client netip.Addr) *heldAnswer {
	held := &heldAnswer{longAnswer: longAnswer{w}}
	a.opts.Router.Memory().BeginIn(ctx, &held.memory, client, held)
	return held
}

func (w *heldAnswer) Write(p []byte) (written int, err error) {
	if len(p) == 0 {
		return w.longAnswer.Write(p)
	}
	defer w.memory.Transferred()
	for part := range slices.Chunk(p, transferBytes) {
		w.memory.Transfer(len(part))
		n, err := w.longAnswer.Write(part)
		written += n
		if err != nil {
			w.failed = true
			return written, err
		}
	}
	return written, nil
}

// FlushError is for [http.ResponseController].
func (w *heldAnswer) FlushError() error {
	w.memory.Transfer(0)
	defer w.memory.Transferred()
	return http.NewResponseController(w.longAnswer).Flush()
}

// Interrupt implements [memory.Peer].
func (w *heldAnswer) Interrupt() {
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
	if held, ok := w.(*heldAnswer); ok && held.memory.Bytes() > longAnswerBytes {
		if err := jsonout.Stream(w, v, json.Marshal); err != nil && !held.failed {
			return err
		}
		_, _ = io.WriteString(w, "\n")
		return nil
	}
	data, err := jsonout.Marshal(v)
	_, _ = w.Write(append(data, '\n')) // huma would panic because the client is gone
	return err
}
