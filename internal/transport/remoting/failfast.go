package remoting

import "context"

type failFast struct{}

// FailFast marks the context of a caller who has something better to do than to wait for a server that is away.
func FailFast(ctx context.Context) context.Context { return context.WithValue(ctx, failFast{}, true) }

// FailsFast tells whether ctx comes from [FailFast].
func FailsFast(ctx context.Context) bool { return ctx.Value(failFast{}) != nil }
