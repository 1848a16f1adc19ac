package catalog

// Lasting returns the prefix of the table's keys in the store. It implements shard.Restorer.
func (t *Table[T, R]) Lasting() []string { return []string{string([]byte{t.def.Prefix})} }

// Reset makes the table empty again, see shard.Restorer.
func (t *Table[T, R]) Reset() {
	clear(t.rows)
	clear(t.dirty)
	t.version = Version{}
}
