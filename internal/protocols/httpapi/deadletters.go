package httpapi

import (
	"context"
	"io"
	"net/http"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

var exportTypes = map[string]string{"jsonl": "application/jsonl", "csv": "text/csv"}

func (a *API) deadLetterRoutes(r routes) {
	m := a.opts.DeadLetters
	type query struct {
		GroupName
		deadletters.DeadLetterQuery
	}
	type export struct {
		GroupName
		deadletters.DeadLetterFilter
		Format string `query:"format" enum:"jsonl,csv" default:"jsonl"`
	}
	type dismissal struct {
		GroupName
		Body deadletters.DismissRequest
	}
	route(r, "POST /dead-letters/{group}/dismiss", "dismiss-dead-letters", "Dismiss new dead letters",
		func(ctx context.Context, c *broker.Caller, in *dismissal) (deadletters.Dismissal, error) {
			return m.DismissDeadLetters(ctx, c, in.Group, in.Body)
		})
	route(r, "GET /dead-letters", "count-dead-letters", "List the groups that have new dead letters", direct(m.DeadLetterGroups))
	route(r, "GET /dead-letters/{group}", "list-dead-letters", "List a group's dead letters",
		func(ctx context.Context, c *broker.Caller, in *query) (manage.Page[deadletters.DeadLetter], error) {
			return m.DeadLetters(ctx, c, in.Group, in.DeadLetterQuery)
		})
	route(r, "GET /dead-letters/{group}/reasons", "count-reasons", "Count new dead letters by reason and topic",
		func(ctx context.Context, c *broker.Caller, in *GroupName) (deadletters.Reasons, error) {
			return m.DeadLetterReasons(ctx, c, in.Group)
		})
	streamRoute(r, "GET /dead-letters/{group}/export", "export-dead-letters", "Download dead letters", func(ctx context.Context, s *stream, in *export) error {
		s.Header().Set("Content-Type", exportTypes[in.Format]+"; charset=utf-8")
		s.Header().Set("Content-Disposition", "attachment; filename=dead-letters."+in.Format)
		return m.ExportDeadLetters(ctx, s.caller, in.Group, deadletters.DeadLetterSelection{DeadLetterFilter: in.DeadLetterFilter}, in.Format, s)
	}, exportTypes["jsonl"], exportTypes["csv"])
}

func (a *API) resendRoutes(r routes) {
	m := a.opts.DeadLetters
	type one struct {
		GroupName
		manage.Ref
	}
	type many struct {
		GroupName
		Body deadletters.ResendRequest
	}
	type query struct {
		Group string `query:"group"`
	}
	type byID struct {
		ID string `path:"id"`
	}
	type watching struct {
		ID string `path:"id"`
		Lasting
	}
	routeNoContent(r, "POST /dead-letters/{group}/{shard}/{position}/resend", "resend-dead-letter", "Send one dead letter again",
		func(ctx context.Context, c *broker.Caller, in *one) (none, error) {
			return none{}, m.ResendDeadLetter(ctx, c, in.Group, in.Ref)
		})
	route(r, "POST /dead-letters/{group}/resend", "start-resend", "Begin to send dead letters again",
		func(ctx context.Context, c *broker.Caller, in *many) (deadletters.Resend, error) {
			return m.StartResend(ctx, c, in.Group, in.Body)
		}, status(http.StatusAccepted))
	route(r, "GET /resends", "list-resends", "List resends",
		func(ctx context.Context, c *broker.Caller, in *query) (manage.Page[deadletters.Resend], error) {
			return listed(m.Resends(ctx, c, in.Group))
		})
	route(r, "GET /resends/{id}", "get-resend", "Show a resend's progress",
		func(ctx context.Context, c *broker.Caller, in *byID) (deadletters.Resend, error) {
			return m.Resend(ctx, c, in.ID)
		})
	routeNoContent(r, "DELETE /resends/{id}", "cancel-resend", "Cancel a resend", func(ctx context.Context, c *broker.Caller, in *byID) (none, error) {
		return none{}, m.CancelResend(ctx, c, in.ID)
	})
	streamRoute(r, "GET /resends/{id}/events", "watch-resend", "Watch a resend until it ends", func(ctx context.Context, s *stream, in *watching) error {
		return watch(ctx, s, in.Lasting, "resend", func(ctx context.Context) (deadletters.Resend, error) {
			progress, err := m.Resend(ctx, s.caller, in.ID)
			if err == nil && progress.State != deadletters.ResendRunning {
				err = io.EOF
			}
			return progress, err
		})
	}, eventsType)
}
