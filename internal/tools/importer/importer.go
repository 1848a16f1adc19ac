package importer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/tools/importer/source"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

// Importer has the clients of an import's source and target.
type Importer struct {
	Source *source.Cluster
	Target apiclient.Doer
	// Without are topics that stay behind.
	Without []string
	// Rate limits the bytes a second that are read from each broker while it serves; 0: no limit.
	Rate int64
	// Say tells the operator of a step or a problem, and Progress shows how far a broker is. Several goroutines call them.
	Say      func(format string, args ...any)
	Progress func(shard string, p importing.Progress)
}

// List returns the imports of a server.
func List(ctx context.Context, target apiclient.Doer) ([]importing.Import, error) {
	return apiclient.All[importing.Import](ctx, target, "/imports", 0)
}

// Select is List for one broker, or for all if only is empty. It is an error if there is none.
func Select(ctx context.Context, target apiclient.Doer, only string) ([]importing.Import, error) {
	all, err := List(ctx, target)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, i := range all {
		names = append(names, i.Shard)
	}
	switch i := slices.Index(names, only); {
	case len(all) == 0:
		return nil, finalf("nothing is being imported: begin with `metaq import rocketmq follow`")
	case only == "":
		return all, nil
	case i < 0:
		return nil, finalf("%s is not being imported, only %s", only, strings.Join(names, ", "))
	default:
		return all[i : i+1], nil
	}
}

// Path returns the API path of a route of one import.
func Path(shard, rest string) string { return "/imports/" + url.PathEscape(shard) + rest }

// finalError is one that no retry mends.
type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

func finalf(format string, args ...any) error { return finalError{fmt.Errorf(format, args...)} }

// isFinal is false for what may pass: a server that is away or starting, an election, a full disk, and a shard that does not know a new topic or phase yet.
func isFinal(err error) bool {
	if p, ok := errors.AsType[*problem.Problem](err); ok {
		passing := []string{refusal.Conflict.String(), refusal.TopicNotFound.String(), refusal.GroupNotFound.String()}
		return p.Status < http.StatusInternalServerError && p.Status != http.StatusTooManyRequests && !slices.Contains(passing, p.Code)
	}
	return errors.As(err, new(finalError)) || source.IsDenied(err) || errors.Is(err, source.ErrAborted)
}

// After an error, work begins anew with a pause that doubles between these.
const minPause, maxPause = 250 * time.Millisecond, 10 * time.Second

// persist runs work on a broker until it succeeds, fails for good or ctx ends. Each attempt gets a new job, and reports its progress meanwhile.
func (im *Importer) persist(ctx context.Context, state importing.Import, work func(context.Context, *job) error) error {
	r := &reporter{Importer: im, shard: state.Shard, progress: state.Progress}
	defer r.start(ctx)()
	for pause := minPause; ; pause = min(2*pause, maxPause) {
		began := time.Now()
		current, err := Select(ctx, im.Target, state.Shard)
		if err == nil {
			err = work(ctx, im.newJob(current[0], r))
		}
		switch {
		case err == nil:
			r.update(func(p *importing.Progress) { p.Problem = "" })
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case isFinal(err):
			r.fail(err)
			return fmt.Errorf("%s: %w", state.Shard, err)
		case r.fail(err):
			im.Say("%s: %v; that is tried again", state.Shard, err)
		}
		if time.Since(began) > maxPause {
			pause = minPause
		}
		period.Sleep(ctx, pause)
	}
}
