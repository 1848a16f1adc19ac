package httpapi

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/metaqio/metaq/internal/leader"
)

// forwardOp serves an HTTP request at the leader of the control shard. The request's body and a long answer travel in parts through the callback.
var forwardOp = leader.Op[ForwardedRequest, AnswerPart]{Name: "http"}

const partBytes = 64 << 10

// ForwardedRequest is a request without its body.
type ForwardedRequest struct {
	Method, URI, Host, RemoteAddr string
	Header                        http.Header
	ContentLength                 int64
	Certificate                   ClientCertificate
}

// AnswerPart is a chunk of a forwarded response, or a request for the next chunk of the request body. The first chunk has the status and
// the headers.
type AnswerPart struct {
	WantsBody bool
	Status    int
	Header    http.Header
	Body      []byte
}

type bodyPart struct {
	Data []byte
	Last bool
}

var errAborted = errors.New("the answer was broken off")

// Serve has a handler answer the request, and returns the last part of the answer.
func (f ForwardedRequest) Serve(ctx context.Context, client *leader.Callback, h http.Handler) (last AnswerPart, err error) {
	ctx, interrupt := context.WithCancel(ctx)
	defer interrupt()
	r, err := http.NewRequestWithContext(withCertificate(ctx, f.Certificate), f.Method, f.URI, http.NoBody)
	if err != nil {
		return last, err
	}
	r.Host, r.RemoteAddr, r.Header, r.ContentLength = f.Host, f.RemoteAddr, f.Header.Clone(), f.ContentLength
	if f.ContentLength != 0 {
		r.Body = io.NopCloser(&forwardedBody{ctx: ctx, client: client})
	}
	defer func() {
		switch p := recover(); p {
		case nil:
		case http.ErrAbortHandler:
			err = errAborted
		default:
			panic(p)
		}
	}()
	w := &forwardedAnswer{ctx: ctx, interrupt: interrupt, client: client, header: http.Header{}}
	h.ServeHTTP(w, r)
	if w.failed {
		return last, errAborted
	}
	w.WriteHeader(http.StatusOK)
	return w.part, nil
}

// forwardedBody reads the body from the node that has the client's connection.
type forwardedBody struct {
	ctx    context.Context
	client *leader.Callback
	part   bodyPart
}

func (b *forwardedBody) Read(p []byte) (n int, err error) {
	if len(b.part.Data) == 0 && !b.part.Last {
		if b.part, err = leader.Ask[bodyPart](b.ctx, b.client, AnswerPart{WantsBody: true}); err != nil {
			return 0, err
		}
	}
	if len(b.part.Data) == 0 {
		return 0, io.EOF
	}
	n = copy(p, b.part.Data)
	b.part.Data = b.part.Data[n:]
	return n, nil
}

// forwardedAnswer implements [http.ResponseWriter]. A flush waits until the client's node has written the part.
type forwardedAnswer struct {
	ctx       context.Context
	interrupt context.CancelFunc
	client    *leader.Callback
	header    http.Header
	begun     bool
	failed    bool // a chunk could not be delivered
	part      AnswerPart
}

func (w *forwardedAnswer) Header() http.Header { return w.header }

func (w *forwardedAnswer) WriteHeader(status int) {
	if !w.begun && status >= http.StatusOK {
		w.begun, w.part.Status, w.part.Header = true, status, w.header.Clone()
	}
}

func (w *forwardedAnswer) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if w.part.Body = append(w.part.Body, p...); len(w.part.Body) >= partBytes {
		return len(p), w.FlushError()
	}
	return len(p), nil
}

// FlushError is for [http.ResponseController].
func (w *forwardedAnswer) FlushError() error {
	w.WriteHeader(http.StatusOK)
	part := w.part
	w.part = AnswerPart{}
	_, err := leader.Ask[bodyPart](w.ctx, w.client, part)
	w.failed = w.failed || err != nil
	return err
}
