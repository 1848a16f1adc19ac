package timer

import "github.com/metaqio/metaq/internal/storage/shard"

// Lasting implements shard.Restorer: what is pending is told by the records themselves, in the log and kept.
func (*View) Lasting() []string { return nil }

// Reset implements shard.Restorer.
func (v *View) Reset() { *v = View{} }

// Recall implements shard.Recaller.
func (v *View) Recall(at shard.At, r *shard.Record) error {
	_, err := v.FoldRecord(at, r)
	return err
}

var _ shard.Recaller = (*View)(nil)
