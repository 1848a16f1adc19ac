package fallback

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/operations/manage"
)

// Place converts a place in the API's form: earliest, latest, an offset, or an RFC 3339 time.
func Place(text string) admin.Place {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return admin.AtOffset(n)
	}
	if t, err := time.Parse(time.RFC3339Nano, text); err == nil {
		return admin.AtTime(t.UnixMilli())
	}
	if text == "latest" {
		return admin.Latest()
	}
	return admin.Earliest()
}

// PlanReset returns the offsets that a reset would set, for [admin.Client.ApplyReset].
func PlanReset(ctx context.Context, c *admin.Client, group, topic string, r manage.Reset) ([]admin.Reset, error) {
	if r.LikeGroup != "" {
		return c.PlanClone(ctx, r.LikeGroup, group, topic)
	}
	plan, err := c.PlanReset(ctx, group, topic, Place(r.To))
	plan = slices.DeleteFunc(plan, func(q admin.Reset) bool {
		return r.Queue != nil && q.ID != *r.Queue || r.Shard != "" && q.Broker != r.Shard
	})
	if err == nil && len(plan) == 0 {
		err = fmt.Errorf("topic %s has no such queue", topic)
	}
	return plan, err
}
