package httpapi

import (
	"context"
	"encoding/json"

	"github.com/danielgtaylor/huma/v2"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/protocols/amqp/rabbitfile"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/imports"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// ImportedShard names the shard of an import.
type ImportedShard struct {
	Shard string `path:"shard" maxLength:"127"`
}

type importAnd[T any] struct {
	ImportedShard
	Body T
}

// bulk lets an administrator's request have a body of maxBulk bytes.
func bulk(op *huma.Operation) { op.Metadata = map[string]any{bulkBody: true} }

func (a *API) definitionRoutes(r routes) {
	m := a.opts.Queues
	route(r, "GET /definitions", "get-definitions", "Describe topics, groups, queues, exchanges and bindings",
		func(_ context.Context, c *broker.Caller, _ *none) (queues.Definitions, error) {
			return m.Definitions(c)
		})
	route(r, "POST /definitions", "set-definitions", "Create or change what some definitions name",
		func(ctx context.Context, c *broker.Caller, in *struct{ Body queues.DefineRequest }) (manage.Page[definitions.Change], error) {
			return listed(m.Define(ctx, c, &in.Body))
		}, bulk)
	route(r, "POST /definitions/rabbitmq", "import-rabbitmq-definitions", "Apply RabbitMQ's definitions.json, and list what is skipped",
		func(ctx context.Context, c *broker.Caller, in *struct {
			Host   string `query:"vhost" maxLength:"255" doc:"For the file of one virtual host. Default: the one that it names."`
			DryRun bool   `query:"dry_run" doc:"Change nothing, and list all refusals."`
			Body   json.RawMessage
		}) (manage.Page[definitions.Change], error) {
			return listed(rabbitfile.Import(ctx, m, c, in.Body, in.Host, in.DryRun))
		}, bulk)
}

func (a *API) importRoutes(r routes) {
	m := a.opts.Imports
	route(r, "GET /imports", "list-imports", "List the brokers that are being imported", func(_ context.Context, c *broker.Caller, _ *none) (manage.Page[importing.Import], error) {
		return listed(m.Imports(c))
	})
	route(r, "POST /imports", "begin-import", "Give a broker of RocketMQ a shard",
		func(ctx context.Context, c *broker.Caller, in *struct{ Body imports.NewImport }) (importing.Import, error) {
			return m.BeginImport(ctx, c, in.Body)
		})
	route(r, "PATCH /imports/{shard}", "change-import", "Report progress, or go to the next phase",
		func(ctx context.Context, c *broker.Caller, in *importAnd[imports.ImportChange]) (importing.Import, error) {
			return m.ChangeImport(ctx, c, in.Shard, in.Body)
		})
	routeNoContent(r, "POST /imports/{shard}/abandon", "abandon-import", "Delete what was copied", func(ctx context.Context, c *broker.Caller, in *ImportedShard) (none, error) {
		return none{}, m.AbandonImport(ctx, c, in.Shard)
	})
	routeNoContent(r, "POST /imports/{shard}/finish", "finish-import", "End the registration with the source's name servers",
		func(ctx context.Context, c *broker.Caller, in *ImportedShard) (none, error) {
			return none{}, m.FinishImport(ctx, c, in.Shard)
		})
}

func (a *API) importDataRoutes(r routes) {
	m := a.opts.Imports
	type skips struct {
		Queues []importing.Place `json:"queues"`
	}
	route(r, "GET /imports/{shard}/queues", "list-imported-queues", "Show how far the queues are copied",
		func(ctx context.Context, c *broker.Caller, in *ImportedShard) (importing.Contents, error) {
			return imports.ImportContents.On(ctx, m, c, in.Shard, struct{}{})
		})
	routeNoContent(r, "POST /imports/{shard}/skip", "skip-imported-offsets", "Have queues continue at higher offsets",
		func(ctx context.Context, c *broker.Caller, in *importAnd[skips]) (none, error) {
			return imports.ImportSkip.On(ctx, m, c, in.Shard, in.Body.Queues)
		}, bulk)
	route(r, "POST /imports/{shard}/offsets", "import-offsets", "Copy the offsets of groups",
		func(ctx context.Context, c *broker.Caller, in *importAnd[imports.ImportedOffsets]) (manage.Page[importing.OffsetChange], error) {
			return listed(imports.ImportOffsets.On(ctx, m, c, in.Shard, in.Body))
		}, bulk)
	routeNoContent(r, "POST /imports/{shard}/copy", "copy-messages", "Store messages at their offsets", func(ctx context.Context, c *broker.Caller, in *ImportedShard) (none, error) {
		return imports.ImportCopy.On(ctx, m, c, in.Shard, exchangeOf(ctx).body)
	}, bulk, withBinaryBody)
	route(r, "POST /imports/{shard}/adopt", "adopt-messages", "Take over late, delayed and half messages",
		func(ctx context.Context, c *broker.Caller, in *ImportedShard) (importing.Adopted, error) {
			return imports.ImportAdopt.On(ctx, m, c, in.Shard, exchangeOf(ctx).body)
		}, bulk, withBinaryBody)
	route(r, "POST /imports/{shard}/compare", "compare-messages", "List the messages that the shard does not have",
		func(ctx context.Context, c *broker.Caller, in *ImportedShard) (manage.Page[importing.Difference], error) {
			return listed(imports.ImportCompare.On(ctx, m, c, in.Shard, exchangeOf(ctx).body))
		}, bulk, withBinaryBody)
}
