package httpapi

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net/http"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// classicCallerKey marks the context of a request that came by ServeClassic. Its value is the *broker.Caller.
type classicCallerKey struct{}

// ServeClassic answers an HTTP/1.1 request that a classic request has carried. The caller keeps its classic identity: HTTP's credentials are ignored.
func (a *API) ServeClassic(ctx context.Context, c *broker.Caller, request []byte) ([]byte, error) {
	r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(request)))
	if err != nil {
		return nil, refusal.New(refusal.InvalidParameter, "the body is no HTTP request: %.200v", err)
	}
	if !a.ruleOf(r).classic {
		return nil, refusal.New(refusal.Unsupported, "%.20s %.200q is not served by the classic protocol: use HTTP", r.Method, r.URL.Path)
	}
	w := &bufferedResponse{header: http.Header{}, status: http.StatusOK}
	ctx = context.WithValue(ctx, classicCallerKey{}, &broker.Caller{Identity: c.Identity})
	budgeted := a.newBudgetedWriter(ctx, w, c.Addr.Addr())
	defer budgeted.memory.Release()
	w.memory = &budgeted.memory
	a.mux().ServeHTTP(budgeted, r.WithContext(ctx))
	response := http.Response{
		StatusCode: w.status, ProtoMajor: 1, ProtoMinor: 1, Header: w.header, ContentLength: int64(w.Len()), Body: io.NopCloser(w),
	}
	var encoded bytes.Buffer
	err = response.Write(&encoded)
	return encoded.Bytes(), err
}

// bufferedResponse is an http.ResponseWriter that keeps the response in memory.
type bufferedResponse struct {
	bytes.Buffer
	header http.Header
	status int
	memory *memory.Reservation
}

func (w *bufferedResponse) Write(p []byte) (int, error) {
	const copies = 3 // the buffer grows by doubling, and is encoded once more
	w.memory.Add(copies * int64(len(p)))
	return w.Buffer.Write(p)
}

func (w *bufferedResponse) Header() http.Header    { return w.header }
func (w *bufferedResponse) WriteHeader(status int) { w.status = status }
