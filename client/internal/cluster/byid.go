package cluster

import "context"

type byID struct{}

// ByID marks the context of a send whose message is to get the same queue each time, chosen by its ID. Each shard deduplicates by itself.
func ByID(ctx context.Context) context.Context { return context.WithValue(ctx, byID{}, true) }

// IsByID reports whether ctx comes from [ByID].
func IsByID(ctx context.Context) bool { return ctx.Value(byID{}) != nil }
