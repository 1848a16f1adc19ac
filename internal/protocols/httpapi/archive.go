package httpapi

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/usecases/archival"
)

func (a *API) archiveRoutes(r routes) {
	m := a.opts.Archival
	route(r, "GET /archive", "get-archive", "Show what the logs and the archive hold, and what waits for upload",
		func(ctx context.Context, c *broker.Caller, _ *none) (archival.ArchiveStatus, error) {
			return m.ArchiveStatus(ctx, c)
		})
	route(r, "GET /archive/topics", "list-topic-space", "List what topics take on the disk and in the archive", direct(m.TopicSpaces))
	route(r, "GET /holders", "list-holders", "List for whom retention leaves messages", direct(a.opts.Manage.Holders))
	route(r, "POST /archive/verify", "verify-archive", "Read and check the next objects of the archive",
		func(ctx context.Context, c *broker.Caller, in *struct{ Body archival.VerifyRequest }) (archival.VerifyStep, error) {
			return m.VerifyArchive(ctx, c, in.Body)
		})
	route(r, "POST /archive/give-up", "give-up-unarchived", "Delete old messages that the archive still lacks",
		func(ctx context.Context, c *broker.Caller, in *struct{ Body archival.GiveUpRequest }) (archival.GivenUp, error) {
			return m.GiveUpUnarchived(ctx, c, in.Body)
		})
	route(r, "POST /archive/recover", "recover-archive", "Read the next objects of a topic, to bring its lost catalog back",
		func(ctx context.Context, c *broker.Caller, in *struct {
			Body archival.RecoverArchiveRequest
		}) (archival.ArchiveRecovery, error) {
			return m.RecoverArchive(ctx, c, in.Body)
		})
	route(r, "POST /archive/owner", "settle-archive", "Claim or disown the archive in a copy of a server",
		func(ctx context.Context, c *broker.Caller, in *struct{ Body archival.OwnerRequest }) (archival.Settled, error) {
			return m.SettleArchive(ctx, c, in.Body)
		})
}
