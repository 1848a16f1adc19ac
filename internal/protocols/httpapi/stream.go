package httpapi

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"reflect"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

const (
	maxStreams  = 1024        // concurrent streaming responses
	watchPeriod = time.Second // the polling interval of watch
)

// stream is a streaming response, which the route writes itself.
type stream struct {
	http.ResponseWriter
	*exchange
	a     *API
	begun bool
}

func (s *stream) Write(p []byte) (int, error) {
	s.begun = true
	return s.ResponseWriter.Write(p)
}

// Unwrap is for [http.ResponseController].
func (s *stream) Unwrap() http.ResponseWriter { return s.ResponseWriter }

// check returns an error if the caller's credential or right has ended since the stream began.
func (s *stream) check() error { return s.a.readmit(s.exchange) }

const eventsType = "text/event-stream"

// streamRoute registers a route with a streaming response in one of the given media types. An error after the response has begun is sent as
// the last event, or aborts the connection, so that the client does not mistake a partial response for a complete one.
func streamRoute[In any](r routes, pattern, id, summary string, serve func(context.Context, *stream, *In) error, mediaTypes ...string) {
	op := operation(pattern, id, summary)
	op.Responses = map[string]*huma.Response{"200": {Description: "OK", Content: map[string]*huma.MediaType{}}}
	for _, name := range mediaTypes {
		op.Responses["200"].Content[name] = &huma.MediaType{}
	}
	huma.Register(r.API, op, func(ctx context.Context, in *In) (*huma.StreamResponse, error) {
		return &huma.StreamResponse{Body: func(huma.Context) {
			s := &stream{ResponseWriter: exchangeOf(ctx).w, exchange: exchangeOf(ctx), a: r.a}
			err := refusal.New(refusal.Busy, "too many streams are open, the limit is %d", maxStreams)
			defer r.a.streams.Add(-1)
			if r.a.streams.Add(1) <= maxStreams {
				err = serve(ctx, s, in)
			}
			switch {
			case err == nil:
			case !s.begun:
				s.Header().Del("Content-Disposition")
				problem.Write(s, r.a.explain(ctx, err))
			case mediaTypes[0] == eventsType:
				_ = Events(s).Send("problem", "", problem.Of(err)) // the client may be gone
			default:
				panic(http.ErrAbortHandler)
			}
		}}, nil
	})
}

// Lasting has the query parameter that limits the duration of an event stream.
type Lasting struct {
	For span `query:"for" example:"1s" doc:"End the stream after so long."`
}

// run runs a stream for the requested duration. follow calls begin with each event; the duration counts from the first call.
func (l Lasting) run(ctx context.Context, follow func(ctx context.Context, begin func()) error) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	limit := time.AfterFunc(math.MaxInt64, func() { end(io.EOF) })
	defer limit.Stop()
	err := follow(ctx, sync.OnceFunc(func() { limit.Reset(cmp.Or(l.For.value, math.MaxInt64)) }))
	if errors.Is(context.Cause(ctx), io.EOF) || errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// watch polls look, and sends its result as an event on every change and periodically otherwise. It ends after look returns a result with
// io.EOF.
func watch[T any](ctx context.Context, s *stream, l Lasting, event string, look func(context.Context) (T, error)) error {
	return l.run(ctx, func(ctx context.Context, begin func()) error {
		var last T
		for n := 0; ; n++ {
			step, release := memory.Part(ctx)
			now, end := look(step)
			release()
			if err := cmp.Or(s.check(), end); err != nil && !errors.Is(err, io.EOF) {
				return err
			}
			if n%15 == 0 || !reflect.DeepEqual(now, last) {
				if err := cmp.Or(Events(s).Send(event, "", now), end); err != nil {
					return err
				}
			}
			begin()
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-time.After(watchPeriod):
				last = now
			}
		}
	})
}
