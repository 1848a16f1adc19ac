package offset

import "github.com/metaqio/metaq/internal/storage/shard"

// Lasting implements shard.Restorer.
func (*View) Lasting() []string {
	return []string{string([]byte{statedPrefix}), string([]byte{fencePrefix}), string([]byte{prefix})}
}

// Reset implements shard.Restorer.
func (v *View) Reset() { *v = *New() }

var _ shard.Restorer = (*View)(nil)
