package manage

// Clustered says whether the server is a node of a cluster.
func (m *Service) Clustered() bool { return m.opts.Cluster != nil }
