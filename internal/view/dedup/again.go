package dedup

import "github.com/metaqio/metaq/internal/shard"

// Lasting implements shard.Restorer.
func (*View) Lasting() []string { return []string{string([]byte{prefix})} }

// Reset implements shard.Restorer.
func (v *View) Reset() {
	age := v.age
	*v = *New()
	v.age = age
}

var _ shard.Restorer = (*View)(nil)
