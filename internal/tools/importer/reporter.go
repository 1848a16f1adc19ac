package importer

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/usecases/imports"
)

// Progress is shown each showPeriod, and sent to the server each reportPeriod.
const showPeriod, reportPeriod = 500 * time.Millisecond, 5 * time.Second

// maxProblem is what the server takes of an error, in bytes.
const maxProblem = 2000

// reporter tells the terminal and the server how far one broker is.
type reporter struct {
	*Importer
	shard string

	mu       sync.Mutex
	progress importing.Progress
	silent   bool // another process has taken over the broker
}

func (r *reporter) update(change func(*importing.Progress)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.progress)
}

// fail records an error, and reports whether it differs from the previous error.
func (r *reporter) fail(err error) (isNew bool) {
	text := err.Error()
	text = strings.ToValidUTF8(text[:min(len(text), maxProblem)], "")
	r.update(func(p *importing.Progress) { isNew, p.Problem = p.Problem != text, text })
	return isNew
}

// leave ends the reports.
func (r *reporter) leave() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.silent = true
}

// start reports until stop is called, and then once more.
func (r *reporter) start(ctx context.Context) (stop func()) {
	ticking, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for sent := time.Now(); period.Sleep(ticking, showPeriod); {
			due := time.Since(sent) >= reportPeriod
			r.report(ticking, due)
			if due {
				sent = time.Now()
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reportPeriod)
		defer cancel()
		r.report(ctx, true)
	}
}

func (r *reporter) report(ctx context.Context, toServer bool) {
	r.mu.Lock()
	p, silent := r.progress, r.silent
	r.mu.Unlock()
	r.Progress(r.shard, p)
	if toServer && !silent {
		_ = r.Target.Do(ctx, http.MethodPatch, Path(r.shard, ""), imports.ImportChange{Progress: &p}, nil) // the work meets the same error
	}
}
