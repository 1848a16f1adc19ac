package imports

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// importOp is an operation at the leader of a shard that is being imported.
type importOp[In, Out any] struct{ op manage.Op[In, Out] }

func defineImport[In, Out any](name string, run func(context.Context, manage.Shard, In) (Out, error)) importOp[In, Out] {
	return importOp[In, Out]{manage.Define(name, run)}
}

func defineImportRead[In, Out any](name string, run func(context.Context, manage.Shard, In) (Out, error)) importOp[In, Out] {
	return importOp[In, Out]{manage.DefineRead(name, run)}
}

// On runs the operation for an administrator.
func (o importOp[In, Out]) On(ctx context.Context, m *Service, c *broker.Caller, shard string, in In) (out Out, err error) {
	if _, err := m.admitImporter(c, shard); err != nil {
		return out, err
	}
	return o.op.On(ctx, m.manage, c, shard, in)
}

// ImportedOffsets are the offsets of the source's groups.
type ImportedOffsets struct {
	Offsets []importing.Offset `json:"offsets"`
	DryRun  bool               `json:"dry_run,omitempty"`
}

// Operations that call the methods of [importing.Service] on a shard's leader.
var (
	ImportContents = defineImportRead("import-contents", func(_ context.Context, s manage.Shard, _ struct{}) (importing.Contents, error) {
		return s.Importer.Contents(), nil
	})
	ImportSkip = defineImport("import-skip", func(ctx context.Context, s manage.Shard, places []importing.Place) (struct{}, error) {
		return struct{}{}, s.Importer.Skip(ctx, places)
	})
	ImportOffsets = defineImport("import-offsets",
		func(ctx context.Context, s manage.Shard, o ImportedOffsets) ([]importing.OffsetChange, error) {
			return s.Importer.SetOffsets(ctx, o.Offsets, o.DryRun)
		})
	ImportCopy = defineImport("import-copy", func(ctx context.Context, s manage.Shard, records []byte) (struct{}, error) {
		return struct{}{}, s.Importer.Copy(ctx, records, s.StoreHost())
	})
	ImportAdopt = defineImport("import-adopt", func(ctx context.Context, s manage.Shard, records []byte) (importing.Adopted, error) {
		return s.Importer.Adopt(ctx, records, s.StoreHost())
	})
	ImportCompare = defineImportRead("import-compare",
		func(ctx context.Context, s manage.Shard, records []byte) ([]importing.Difference, error) {
			return s.Importer.Compare(ctx, records)
		})
)
