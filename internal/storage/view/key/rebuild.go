package key

import "github.com/metaqio/metaq/internal/storage/shard"

// Lasting implements shard.Restorer: keys are told by the records in the log.
func (*View) Lasting() []string { return nil }

// Reset implements shard.Restorer.
func (v *View) Reset() {
	_ = v.Close() // files that were only read
	*v = *New(v.log)
}

// Lost implements shard.LossReporter: the messages of a run that is lost are not found by their keys.
func (v *View) Lost() error { return v.lost }

var _ shard.LossReporter = (*View)(nil)

var _ shard.Restorer = (*View)(nil)
