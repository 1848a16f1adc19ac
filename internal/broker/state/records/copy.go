package records

import (
	"encoding/json"

	"github.com/metaqio/metaq/internal/broker/admission"
)

// Shared lists the tables that every shard needs a copy of, in the order in which they are copied.
var Shared = []string{
	admission.TopicPermits, admission.BroadcastBans, admission.GroupPermits, admission.ProducerPermits, admission.Principals, admission.Grants, admission.Policies,
}

// Export is a table's values by key, as they were at one moment.
func (s *Store) Export(table string) map[string]json.RawMessage {
	s.store.Shard.RLock()
	t := s.store.Records.Table(table)
	rows := t.After("", t.Len())
	s.store.Shard.RUnlock()
	values := make(map[string]json.RawMessage, len(rows))
	for _, r := range rows {
		values[r.Key] = json.RawMessage(r.Value)
	}
	return values
}
