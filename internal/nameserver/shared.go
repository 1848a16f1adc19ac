package nameserver

// State is what administrators have stored in a name server. It must not be changed.
type State struct {
	KV       map[string]map[string]string // by namespace and key
	Settings map[string]string            // those that were changed
}

// State is what the server has now: after New, what its file says.
func (s *Server) State() State {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return State{s.kv, s.changed}
}

// Follow puts into force what Options.Share has stored, on this node or another one. It calls read when no change is under way.
func (s *Server) Follow(read func() State) {
	s.fileMu.Lock()
	defer s.fileMu.Unlock()
	state := read()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kv, s.changed = state.KV, state.Settings
	s.layer()
}

// keep makes an administrator's change durable. The caller holds fileMu.
func (s *Server) keep(kv kvConfig, settings map[string]string) error {
	if s.share != nil {
		return s.share(s.State(), State{kv, settings})
	}
	return s.save(kv, settings)
}
