package fallback

import (
	"context"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// PlanReset returns the offsets that a reset would set, for [admin.Client.ApplyReset].
func PlanReset(ctx context.Context, c *admin.Client, group, topic string, r manage.Reset) (plan []admin.Reset, err error) {
	if r.LikeGroup != "" {
		plan, err = c.PlanClone(ctx, r.LikeGroup, group, topic)
	} else {
		plan, err = c.PlanReset(ctx, group, topic, cli.PositionFromText(r.To))
	}
	plan = slices.DeleteFunc(plan, func(q admin.Reset) bool {
		return r.Queue != nil && q.ID != *r.Queue || r.Shard != "" && q.Broker != r.Shard
	})
	if err == nil && len(plan) == 0 && r.LikeGroup == "" {
		err = fmt.Errorf("topic %s has no such queue", topic)
	}
	return plan, err
}
