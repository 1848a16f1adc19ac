package accesscmd

import (
	"context"
	"net/http"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// tellDependents prints the first bindings and dead-letter exchanges that a change concerns, and counts those that it would stop. The change
// does not need the list, which an older server lacks and which not everybody may see.
func tellDependents(ctx context.Context, c cli.Call, path string) (stopping int) {
	var page manage.Page[queues.Dependent]
	if err := c.Do(ctx, http.MethodGet, path+"/dependents?limit=50", nil, &page); err != nil {
		return 0
	}
	for _, d := range page.Items {
		switch {
		case !d.Stops:
			cli.Done(c.Cmd, "goes on, because a client has declared it: %s (%s → %s)", d.Title(), d.From, d.To)
			continue
		case d.Kind == queues.DependentBinding:
			cli.Done(c.Cmd, "stops until `metaq route update %s --adopt`: %s (%s → %s)", d.Name, d.Title(), d.From, d.To)
		default:
			cli.Done(c.Cmd, "stops until another user declares the queue: %s", d.Title())
		}
		stopping++
	}
	if rest := page.Total - len(page.Items); rest > 0 {
		cli.Done(c.Cmd, "and %d more: see GET /api/v1%s/dependents", rest, path)
	}
	return stopping
}
