package nameserver

import (
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// address returns the replica's address for a client on connection c, or "" if the client cannot reach the replica.
func (m *member) address(c Conn) string {
	if m.local != nil {
		return m.local.Address(c)
	}
	return m.addr
}

// haAddress returns the replica's replication address for a client on connection c.
func (m *member) haAddress(c Conn) string {
	switch {
	case m.local == nil:
		return m.ha
	case m.local.HAAddress == nil:
		return ""
	}
	return m.local.HAAddress(c)
}

// ofLocals joins the results of f for all local brokers with commas. For a single broker it allocates nothing. The caller holds the lock.
func (s *Server) ofLocals(f func(*Local) string) string {
	if len(s.locals) == 1 {
		return f(s.locals[0].Local)
	}
	parts := make([]string, len(s.locals))
	for i, l := range s.locals {
		parts[i] = f(l.Local)
	}
	return strings.Join(parts, ",")
}

func (s *Server) localNames() string { return s.ofLocals(func(l *Local) string { return l.Name }) }

// localAddress is ofLocals for the addresses that c is told.
func (s *Server) localAddress(c Conn) string {
	return s.ofLocals(func(l *Local) string { return l.Address(c) })
}

// clusterInfo answers GET_BROKER_CLUSTER_INFO (106).
func (s *Server) clusterInfo(c Conn, cmd *protocol.Command) *protocol.Command {
	s.mu.RLock()
	defer s.mu.RUnlock()
	local := s.ofLocals(func(l *Local) string {
		if addr := l.Address(c); addr == "" || l.ToolAddress == nil || cmd.Language != protocol.LanguageJava {
			return addr
		}
		return l.ToolAddress(c)
	})
	info := protocol.ClusterInfo{BrokerAddrTable: map[string]protocol.BrokerData{}, ClusterAddrTable: map[string][]string{}}
	for _, name := range slices.Sorted(maps.Keys(s.table.brokers)) {
		b := s.table.brokers[name]
		data := b.data(local)
		if len(data.BrokerAddrs) == 0 {
			continue
		}
		info.BrokerAddrTable[name] = data
		info.ClusterAddrTable[b.cluster] = append(info.ClusterAddrTable[b.cluster], name)
	}
	answer := s.withBody(cmd, protocol.AppendJSON(nil, &info))
	if s.share != nil && local != "" {
		answer.Ext.Set(protocol.FieldReplicated, s.localNames())
	}
	return answer
}

// memberGroup answers GET_BROKER_MEMBER_GROUP (901).
func (s *Server) memberGroup(c Conn, cmd *protocol.Command) *protocol.Command {
	var h protocol.GetBrokerMemberGroupRequest
	if err := h.Decode(&cmd.Ext); err != nil {
		return invalid(cmd, err)
	}
	group := &protocol.BrokerMemberGroup{BrokerAddrs: map[int64]string{}, BrokerName: h.BrokerName, Cluster: h.ClusterName}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if b := s.table.brokers[h.BrokerName]; b != nil {
		group.BrokerAddrs = b.data(s.localAddress(c)).BrokerAddrs
	}
	return s.withBody(cmd, protocol.AppendJSON(nil, &protocol.BrokerMemberGroupBody{BrokerMemberGroup: group}))
}

// wipeWrite answers WIPE_WRITE_PERM_OF_BROKER (205).
func (s *Server) wipeWrite(c Conn, cmd *protocol.Command) *protocol.Command {
	var h protocol.WipeWritePermRequest
	if err := h.Decode(&cmd.Ext); err != nil {
		return invalid(cmd, err)
	}
	n, err := s.setPerm(c, h.BrokerName, true)
	if err != nil {
		return cmd.Reply(protocol.RespSystemError, err.Error())
	}
	r := cmd.Reply(protocol.RespSuccess, "")
	(&protocol.WipeWritePermResponse{WipeTopicCount: n}).Encode(&r.Ext)
	return r
}

// addWrite answers ADD_WRITE_PERM_OF_BROKER (327).
func (s *Server) addWrite(c Conn, cmd *protocol.Command) *protocol.Command {
	var h protocol.AddWritePermRequest
	if err := h.Decode(&cmd.Ext); err != nil {
		return invalid(cmd, err)
	}
	n, err := s.setPerm(c, h.BrokerName, false)
	if err != nil {
		return cmd.Reply(protocol.RespSystemError, err.Error())
	}
	r := cmd.Reply(protocol.RespSuccess, "")
	(&protocol.AddWritePermResponse{AddTopicCount: n}).Encode(&r.Ext)
	return r
}

func (s *Server) setPerm(c Conn, broker string, wipe bool) (_ int32, err error) {
	n, what, change := 0, "added", readWrite
	if wipe {
		what, change = "wiped", withoutWrite
	}
	if !s.sharesShard(broker) {
		s.mu.Lock()
		n = s.table.setPerm(broker, change)
		s.mu.Unlock()
	} else if n, err = s.shareWipe(broker, wipe); err != nil {
		return 0, err
	}
	s.log.Info("write permission changed", "how", what, "broker", broker, "topics", n, "by", c.Remote())
	s.reportChange(c, "change write permission", "broker %s, %s: %d topics", broker, what, n)
	return int32(n), nil
}
