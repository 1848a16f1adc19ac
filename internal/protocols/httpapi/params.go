package httpapi

import (
	"context"
	"errors"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// The parameter types are exported because huma ignores unexported embedded types.

// TopicName is the path parameter that names a topic.
type TopicName struct {
	Topic string `path:"topic" maxLength:"255" example:"orders"`
}

// GroupName is the path parameter that names a consumer group.
type GroupName struct {
	Group string `path:"group" maxLength:"255" example:"billing"`
}

// QueueChoice has the query parameters that select a queue.
type QueueChoice struct {
	Shard string `query:"shard"`
	Queue int32  `query:"queue" minimum:"-1" maximum:"65535" default:"-1" doc:"-1 is any."`
}

// span is a duration in a query, like 1m30s.
type span struct {
	value time.Duration
	given bool
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *span) UnmarshalText(text []byte) (err error) {
	if s.value, err = units.ParseDuration(string(text)); err != nil {
		return errors.New("expected a duration like 500ms, 30s, 2h or 2d")
	}
	s.given = true
	return nil
}

// listed wraps a whole list in a single page.
func listed[T any](items []T, err error) (manage.Page[T], error) {
	return manage.Page[T]{Items: append([]T{}, items...)}, err
}

// status returns an option that sets the HTTP status of a route's response.
func status(code int) func(*huma.Operation) {
	return func(op *huma.Operation) { op.DefaultStatus = code }
}

// direct adapts a use case that takes all parameters in one value to a route handler.
func direct[In, Out any](useCase func(context.Context, *broker.Caller, In) (Out, error)) func(context.Context, *broker.Caller, *In) (Out, error) {
	return func(ctx context.Context, c *broker.Caller, in *In) (Out, error) { return useCase(ctx, c, *in) }
}
