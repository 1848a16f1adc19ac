package rabbitfile

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// Import applies a file as [queues.Service.Define] does, and adds what it skips to the changes. host is as for [File.Convert].
func Import(ctx context.Context, s *queues.Service, c *broker.Caller, text []byte, host string, dryRun bool) ([]definitions.Change, error) {
	server, err := s.Definitions(c)
	if err != nil {
		return nil, err
	}
	var converted *Converted
	f, err := Parse(text)
	if err == nil {
		converted, err = f.Convert(ctx, host, &server)
	}
	if err != nil {
		return nil, refusal.New(refusal.InvalidParameter, "%v", err)
	}
	changes, err := s.Define(ctx, c, &queues.DefineRequest{Definitions: converted.Definitions, DryRun: dryRun})
	return append(changes, converted.Skipped...), err
}
