package httpapi

import (
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

// errorPages is implemented by a console that can show why the leader is unreachable.
type errorPages interface {
	ServeError(http.ResponseWriter, *http.Request, error)
}

// servedHere reports whether this node serves a request even if it does not lead the control shard. Administration needs the leader's
// memory and log.
func (a *API) servedHere(rule routeRule) bool {
	return rule.anyNode || rule.messaging && (a.opts.Current == nil || a.opts.Current())
}

// forward forwards a request to the leader of the control shard. It returns false if this node is the leader.
func (a *API) forward(w http.ResponseWriter, r *http.Request, rule routeRule) bool {
	router, here, client := a.opts.Router, false, &relay{w: slidingDeadlineWriter{w}, body: r.Body}
	to := leader.Target{Shard: router.Control(), Identity: admission.ServerIdentity(), Callback: leader.NewCallback(client.take)}
	request := ForwardedRequest{r.Method, r.URL.RequestURI(), r.Host, r.RemoteAddr, r.Header, r.ContentLength, certificateOf(r)}
	err := router.Do(r.Context(), to.Shard, rule.repeatable, func(ctx context.Context, l broker.Leader) error {
		if here = l.Here; here || a.dropAbandoned(w, r, rule) {
			return nil
		}
		last, err := forwardOp.Attempt(ctx, router, to, l, request)
		switch {
		case err == nil:
			_ = client.write(last) // the client is gone
		case client.begun:
			panic(http.ErrAbortHandler) // so that a part is not taken for the whole
		}
		return err
	})
	if err == nil {
		return !here
	}
	if console, ok := a.opts.Console.(errorPages); ok && strings.HasPrefix(r.URL.Path, ConsolePrefix) {
		console.ServeError(w, r, err)
	} else {
		problem.Write(w, err)
	}
	return true
}

// relay is the state of a forwarded request on the node that has the client's connection.
type relay struct {
	w     http.ResponseWriter
	body  io.Reader
	begun bool // the response has begun
}

// take writes a part of the answer, or reads the next part of the request's body.
func (c *relay) take(_ context.Context, p AnswerPart) (bodyPart, error) {
	if !p.WantsBody {
		return bodyPart{}, errors.Join(c.write(p), http.NewResponseController(c.w).Flush())
	}
	data, err := io.ReadAll(io.LimitReader(c.body, partBytes))
	return bodyPart{data, len(data) < partBytes}, err
}

func (c *relay) write(p AnswerPart) (err error) {
	if !c.begun {
		c.begun = true
		maps.Copy(c.w.Header(), p.Header)
		c.w.WriteHeader(p.Status)
	}
	if len(p.Body) > 0 {
		_, err = c.w.Write(p.Body)
	}
	return err
}
