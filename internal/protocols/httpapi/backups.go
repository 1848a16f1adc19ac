package httpapi

import (
	"context"
	"strconv"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/usecases/backup"
)

// BackupShard names the shard that a backup reads.
type BackupShard struct {
	Shard string `path:"shard" maxLength:"127"`
}

func (a *API) backupRoutes(r routes) {
	b := a.opts.Backups
	if b == nil {
		return
	}
	type reading struct {
		BackupShard
		Body backup.LogRequest
	}
	route(r, "GET /backups", "get-backups", "Show the newest backup and its age", func(_ context.Context, c *broker.Caller, _ *none) (backup.Status, error) {
		return b.Status(c)
	})
	routeNoContent(r, "POST /backups", "finish-backup", "Report a complete backup", func(ctx context.Context, c *broker.Caller, in *struct{ Body backups.Backup }) (none, error) {
		return none{}, b.Finish(ctx, c, in.Body)
	})
	route(r, "POST /backups/release", "release-restore", "Let a restored cluster replace the original", func(ctx context.Context, c *broker.Caller, _ *none) (health.Restore, error) {
		return b.Release(ctx, c)
	})
	route(r, "POST /backups/cut", "cut-logs", "Find where the logs of all shards end at one moment", func(ctx context.Context, c *broker.Caller, _ *none) (backup.Cut, error) {
		return b.Cut(ctx, c)
	})
	streamRoute(r, "POST /backups/{shard}/log", "read-log", "Read frames of a shard's log", func(ctx context.Context, s *stream, in *reading) error {
		frames, err := b.Log(ctx, s.caller, in.Shard, in.Body)
		if err == nil {
			s.Header().Set("Content-Type", bytesType)
			s.Header().Set("Content-Length", strconv.Itoa(len(frames)))
			_, err = s.Write(frames)
		}
		return err
	}, bytesType)
	streamRoute(r, "GET /backups/{shard}/base", "read-base", "Read the state that a shard's log cannot rebuild", func(ctx context.Context, s *stream, in *BackupShard) error {
		s.Header().Set("Content-Type", bytesType)
		return b.Base(ctx, s.caller, in.Shard, s)
	}, bytesType)
}
