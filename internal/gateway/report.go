package gateway

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
)

// failureReportTime bounds the wait for a shard that has no leader.
const failureReportTime = time.Second

// ReportFailure gives the report of a failed attempt to all shards of the session, because its sender cannot tell which one has the message. It fails only if
// no shard takes the report.
func (s *Session) ReportFailure(ctx context.Context, r *sending.Request) error {
	ctx, cancel := context.WithTimeout(ctx, failureReportTime)
	defer cancel()
	shards := s.router.Shards()
	if s.peer != nil {
		shards = s.presentShards(nil)
	}
	errs := make([]error, len(shards))
	var calls panics.Group
	for i, shard := range shards {
		calls.Go(func() { _, errs[i] = call(ctx, s, sendOp, shard, r) })
	}
	calls.Wait()
	if slices.Contains(errs, nil) {
		return nil
	}
	return cmp.Or(errs...)
}
