package pulling

// CurrentReader returns the client ID of the connected member of a group that pulls a queue, or "".
func (s *Service) CurrentReader(group, topic string, queue int32) string {
	r := s.readings.find(groupQueue{group, topic, queue})
	if r == nil {
		return ""
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.cursors) == 0 || r.cursors[0].client.Gone.Load() {
		return ""
	}
	return r.cursors[0].client.ID
}
