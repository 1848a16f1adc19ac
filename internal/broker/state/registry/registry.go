package registry

import (
	"sync"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/catalog"
)

// Registry makes topics, groups and light queues when they are first needed, within their limits.
type Registry struct {
	// Changing serializes changes of topics and groups, because each change first reads the current state.
	Changing sync.Mutex
	Sharing  Sharing

	store   *store.Store
	deleted map[string]Deleted // guarded by Changing
}

// New creates the registry of a store.
func New(st *store.Store) *Registry { return &Registry{store: st, deleted: map[string]Deleted{}} }

// rowsOf lists a table of topics or groups in no order, with its version. Rows are immutable, so the caller can read them without a lock.
func rowsOf[T any, R catalog.Row[T]](reg *Registry, t *catalog.Table[T, R]) ([]*T, catalog.Version) {
	reg.store.Shard.RLock()
	defer reg.store.Shard.RUnlock()
	rows := make([]*T, 0, t.Len())
	for name := range t.Names() {
		rows = append(rows, t.Get([]byte(name)))
	}
	return rows, t.Version()
}
