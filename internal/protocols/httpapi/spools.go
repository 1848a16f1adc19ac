package httpapi

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/transfer/spooled"
	"github.com/metaqio/metaq/internal/usecases/spooling"
)

func (a *API) spoolRoutes(r routes) {
	if a.opts.Spool == nil {
		return
	}
	route(r, "GET /cluster/spools", "get-spools", "Show what nodes have kept for available topics while they reached no leader",
		func(ctx context.Context, c *broker.Caller, _ *none) (spooling.Report, error) {
			return a.opts.Spool.Report(ctx, c)
		})
	route(r, "POST /cluster/spools/salvage", "salvage-spool", "Store messages from the spool of a stopped node",
		func(ctx context.Context, c *broker.Caller, in *struct{ Body spooling.SalvagedMessages }) (spooled.Spool, error) {
			return a.opts.Spool.Salvage(ctx, c, &in.Body)
		}, bulk)
}
