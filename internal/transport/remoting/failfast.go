package remoting

import "context"

type failFast struct{}

// FailFast returns a context whose caller prefers an immediate error to waiting for an unreachable server.
func FailFast(ctx context.Context) context.Context { return context.WithValue(ctx, failFast{}, true) }

// FailsFast reports whether ctx comes from [FailFast].
func FailsFast(ctx context.Context) bool { return ctx.Value(failFast{}) != nil }
