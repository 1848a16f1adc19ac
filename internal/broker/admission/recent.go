package admission

import (
	"bytes"
	"hash/maphash"
	"net/netip"
)

// recentDecisions caches the sends and receives that keys were allowed under one State. A hash selects the slot.
type recentDecisions [32]allowedRequest

type allowedRequest struct {
	user, key   string
	from        netip.Addr
	action      Action
	kind        Kind
	name, topic []byte
}

// slotFor returns where the decision on a request is cached, or nil if it is not.
func (s *State) slotFor(id *Identity, action Action, on *Resource) *allowedRequest {
	if !s.Caches || id.Key == "" || !requirements[action].messaging {
		return nil
	}
	if s.recent == nil {
		s.recent = new(recentDecisions)
	}
	hash := maphash.Bytes(nameSeed, on.Name) + uint64(len(id.User)+len(on.Topic)+int(id.Key[0])+int(action))
	return &s.recent[hash%uint64(len(s.recent))]
}

func (r *allowedRequest) is(id *Identity, action Action, on *Resource) bool {
	return r != nil && r.action == action && r.kind == on.Kind && r.user == id.User && r.key == id.Key && r.from == id.Addr.Addr() &&
		bytes.Equal(r.name, on.Name) && bytes.Equal(r.topic, on.Topic)
}

func (r *allowedRequest) set(id *Identity, action Action, on *Resource) {
	if r != nil && !on.Unresolved && !on.List {
		*r = allowedRequest{id.User, id.Key, id.Addr.Addr(), action, on.Kind, append(r.name[:0], on.Name...), append(r.topic[:0], on.Topic...)}
	}
}
