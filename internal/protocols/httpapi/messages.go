package httpapi

import (
	"cmp"
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/transport/tracedata"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

const bytesType = "application/octet-stream"

func (a *API) messageRoutes(r routes) {
	m := a.opts.Browse
	type query struct {
		TopicName
		browse.MessageQuery
	}
	type byID struct {
		ID    string `path:"id"`
		Topic string `query:"topic" doc:"To look in."`
	}
	route(r, "GET /topics/{topic}/messages", "list-messages", "Find messages by ID, key, tag, time or offset",
		func(ctx context.Context, c *broker.Caller, in *query) (manage.Page[browse.Message], error) {
			return m.Messages(ctx, c, in.Topic, in.MessageQuery)
		})
	type inBodies struct {
		TopicName
		browse.BodyQuery
	}
	route(r, "GET /topics/{topic}/search", "search-bodies", "Search for a text in bodies",
		func(ctx context.Context, c *broker.Caller, in *inBodies) (browse.BodyMatches, error) {
			return m.SearchBodies(ctx, c, in.Topic, in.BodyQuery)
		})
	route(r, "GET /messages", "find-messages", "Find messages by ID or key in all topics", direct(m.FindMessages))
	streamRoute(r, "GET /topics/{topic}/events", "follow-topic", "Follow a topic", a.follow, eventsType)
	route(r, "GET /messages/{id}", "find-message", "Find a message by its ID",
		func(ctx context.Context, c *broker.Caller, in *byID) (browse.Message, error) {
			return m.FindMessage(ctx, c, in.ID, in.Topic)
		})
	route(r, "GET /messages/{shard}/{position}", "get-message", "Show a message", direct(m.Message))
	streamRoute(r, "GET /messages/{shard}/{position}/body", "get-body", "Download a body", func(ctx context.Context, s *stream, at *manage.Ref) error {
		found, err := m.WholeMessage(ctx, s.caller, *at)
		if err == nil {
			s.Header().Set("Content-Type", bytesType)
			s.Header().Set("Content-Disposition", "attachment")
			_, err = s.Write(found.Bytes())
		}
		return err
	}, bytesType)
	route(r, "GET /messages/{shard}/{position}/groups", "track-message", "Show which groups have consumed a message",
		func(ctx context.Context, c *broker.Caller, at *manage.Ref) (manage.Page[browse.Consumption], error) {
			return listed(m.Track(ctx, c, *at))
		})
	route(r, "GET /traces/{id}", "trace-message", "Show what clients have recorded about a message",
		func(ctx context.Context, c *broker.Caller, in *byID) (manage.Page[tracedata.TraceEvent], error) {
			return listed(m.Trace(ctx, c, in.ID, in.Topic))
		})
}

type following struct {
	TopicName
	browse.MessageQuery
	Lasting
	LastID string `header:"Last-Event-ID" doc:"Go on behind that event."`
}

// follow streams an event "message" for each new message, and an event "cursor" at the start and while the topic is idle.
func (a *API) follow(ctx context.Context, s *stream, in *following) error {
	in.Cursor = cmp.Or(in.LastID, in.Cursor)
	events := Events(s)
	return in.run(ctx, func(ctx context.Context, begin func()) error {
		return a.opts.Browse.Follow(ctx, s.caller, in.Topic, in.MessageQuery, func(page manage.Page[browse.Message]) error {
			defer begin()
			err := s.check()
			if err == nil && len(page.Items) == 0 {
				return events.Send("cursor", page.Next, page.Next)
			}
			for i := 0; i < len(page.Items) && err == nil; i++ {
				id := ""
				if i == len(page.Items)-1 {
					id = page.Next
				}
				err = events.Send("message", id, &page.Items[i])
			}
			return err
		})
	})
}
