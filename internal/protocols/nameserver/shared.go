package nameserver

import (
	"maps"
	"slices"
)

// State is what administrators have stored in a name server. It must not be changed.
type State struct {
	KV       map[string]map[string]string // by namespace and key
	Settings map[string]string            // those that were changed
	Wiped    map[string]bool              // the cluster's own shards that routes show without write permission
}

// State is what the server has now: after New, what its file says.
func (s *Server) State() State {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return State{s.kv, s.changed, s.table.wiped}
}

// Follow applies the state that Options.Share has stored, on this node or another one. It calls read when no change is under way.
func (s *Server) Follow(read func() State) {
	s.fileMu.Lock()
	defer s.fileMu.Unlock()
	state := read()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kv, s.changed, s.table.wiped = state.KV, state.Settings, state.Wiped
	s.mergeSettings()
}

// keep makes an administrator's change durable. The caller holds fileMu.
func (s *Server) keep(kv kvConfig, settings map[string]string) error {
	if s.share != nil {
		before := s.State()
		return s.share(before, State{kv, settings, before.Wiped})
	}
	return s.save(kv, settings)
}

// sharesShard reports whether a broker is a shard of this node's cluster.
func (s *Server) sharesShard(broker string) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.share != nil && slices.ContainsFunc(s.locals, func(l *localBroker) bool { return l.Name == broker })
}

// shareWipe stores and then applies whether a shard's write permission is wiped, and returns the number of its topics. The wipe is a flag
// of the shard, not a change of its topics: a node that starts later could not tell which topics have changed since.
func (s *Server) shareWipe(shard string, wiped bool) (topics int, err error) {
	s.fileMu.Lock()
	defer s.fileMu.Unlock()
	before := s.State()
	after := State{before.KV, before.Settings, map[string]bool{}}
	maps.Copy(after.Wiped, before.Wiped)
	after.Wiped[shard] = true
	if !wiped {
		delete(after.Wiped, shard)
	}
	if err := s.share(before, after); err != nil {
		return 0, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table.wiped = after.Wiped
	s.table.generation++
	return s.table.topicsOf(shard, func(*queues) bool { return false }), nil
}

// ClearWipe undoes `mqadmin wipeWritePerm` for a shard of this node's cluster.
func (s *Server) ClearWipe(shard string) (err error) {
	if s.State().Wiped[shard] {
		_, err = s.shareWipe(shard, false)
	}
	return err
}

// shownPerm is the permission that routes show for a topic on a broker.
func (t *table) shownPerm(broker string, perm int32) int32 {
	if t.wiped[broker] {
		return withoutWrite(perm)
	}
	return perm
}
