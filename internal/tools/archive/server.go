package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"time"

	"golang.org/x/time/rate"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/usecases/backup"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

const (
	// A request is repeated for so long, which outlasts an election and a node's restart.
	retryTime, retryPause = time.Minute, 250 * time.Millisecond
	// burstBytes is how much is read at once, beyond the rate.
	burstBytes = 256 << 10
)

var errHistory = errors.New("its history has changed during the backup, as by a recovery: run the command again")

// Server is the client of the server that is backed up.
type Server struct {
	api     apiclient.Doer
	timeout time.Duration
	limit   *rate.Limiter
	reached bool // by the first request, which is made alone
}

// NewServer returns a Server that reads from an API at a limited rate in bytes per second; 0 means no limit. A request fails when no data
// arrives for the timeout, so the API client needs no timeout of its own.
func NewServer(api apiclient.Doer, bytesPerSecond int64, timeout time.Duration) *Server {
	s := &Server{api: api, timeout: cmp.Or(timeout, math.MaxInt64), limit: rate.NewLimiter(rate.Inf, burstBytes)}
	if bytesPerSecond > 0 {
		s.limit.SetLimit(rate.Limit(bytesPerSecond))
	}
	return s
}

// storageError is a failure of the backup location during a request to the server.
type storageError struct{ error }

func (e storageError) Unwrap() error { return e.error }

// transient reports whether a request may succeed when it is repeated.
func transient(err error) bool {
	if p, ok := errors.AsType[*problem.Problem](err); ok {
		return p.Status == http.StatusServiceUnavailable || p.Status == http.StatusTooManyRequests
	}
	return !errors.As(err, new(storageError))
}

// do makes a request until it is answered. read gets the body of each answer, if out is nil.
func (s *Server) do(ctx context.Context, method, path string, in, out any, read func(io.Reader) error) error {
	for failing := (time.Time{}); ; {
		err := s.attempt(ctx, method, path, in, out, read)
		if failing.IsZero() {
			failing = time.Now()
		}
		_, answered := errors.AsType[*problem.Problem](err)
		if err == nil || !transient(err) || !s.reached && !answered || time.Since(failing) > retryTime || !period.Sleep(ctx, retryPause) {
			return err
		}
	}
}

func (s *Server) attempt(ctx context.Context, method, path string, in, out any, read func(io.Reader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(s.timeout, func() { cancel(fmt.Errorf("the server has sent nothing for %v (--timeout)", s.timeout)) })
	defer silence.Stop()
	if read != nil {
		out = apiclient.Reading(func(body io.Reader) error {
			return read(readerFunc(func(b []byte) (int, error) {
				silence.Reset(s.timeout)
				defer silence.Stop()
				return body.Read(b)
			}))
		})
	}
	return s.api.Do(ctx, method, path, in, out)
}

// pace waits until the rate allows for bytes that were read.
func (s *Server) pace(ctx context.Context, n int) (err error) {
	for ; n > 0 && err == nil; n -= burstBytes {
		if !period.Sleep(ctx, s.limit.ReserveN(time.Now(), min(n, burstBytes)).Delay()) {
			err = context.Cause(ctx)
		}
	}
	return err
}

func (s *Server) cut(ctx context.Context) (cut backup.Cut, err error) {
	err = s.do(ctx, http.MethodPost, "/backups/cut", struct{}{}, &cut, nil)
	if p, ok := errors.AsType[*problem.Problem](err); ok && p.Status == http.StatusNotFound {
		return cut, fmt.Errorf("the server's release has no backups while it runs: upgrade all nodes: %w", err)
	}
	s.reached = true
	return cut, err
}

func (s *Server) report(ctx context.Context, b backups.Backup) error {
	return s.do(ctx, http.MethodPost, "/backups", b, nil, nil)
}

func (s *Server) log(ctx context.Context, name string, r backup.LogRequest) ([]byte, error) {
	var frames bytes.Buffer
	frames.Grow(int(min(r.To-r.From, backup.LogBytes)) + bytes.MinRead)
	err := s.do(ctx, http.MethodPost, "/backups/"+url.PathEscape(name)+"/log", r, nil, func(body io.Reader) error {
		frames.Reset()
		_, err := frames.ReadFrom(bounded.Reader(body, maxObjectBytes))
		return err
	})
	if p, ok := errors.AsType[*problem.Problem](err); ok && p.Status == http.StatusConflict {
		return nil, errHistory
	}
	if err != nil {
		return nil, err
	}
	return frames.Bytes(), s.pace(ctx, frames.Len())
}

// base reads a shard's base, and has put store its pieces.
func (s *Server) base(ctx context.Context, name string, put func([]byte) (Object, error)) (b Base, err error) {
	err = s.do(ctx, http.MethodGet, "/backups/"+url.PathEscape(name)+"/base", nil, nil, func(body io.Reader) error {
		b = Base{}
		pieces := splitter{emit: func(piece []byte) error {
			o, err := put(piece)
			b.Objects = append(b.Objects, o)
			if err != nil {
				return storageError{err}
			}
			return nil
		}}
		h, err := shard.ReadBase(readerFunc(func(p []byte) (int, error) {
			n, err := body.Read(p)
			if err := errors.Join(pieces.write(p[:n]), s.pace(ctx, n)); err != nil {
				return 0, err
			}
			return n, err
		}), func(_, _ []byte) error { return nil })
		b.Start, b.Position = h.Start, h.Position
		if err != nil {
			return err
		}
		return pieces.flush()
	})
	return b, err
}
