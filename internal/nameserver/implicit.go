package nameserver

import (
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/protocol"
)

// Who deletes a topic looks next whether its route is gone. So the topics that were deleted last have no implicit route for a while.
const (
	maxDeleted = 256
	deletedFor = time.Minute
)

type deletion struct {
	topic string
	at    time.Time
}

func (l *localBroker) noteDeleted(topic string, now time.Time) {
	l.deleted = append(l.deleted[max(len(l.deleted)+1-maxDeleted, 0):], deletion{topic, now})
}

// implicitRoute is the route of a topic that is not in the table, see Local.Implicit; nil if it has none. The caller holds the lock.
func (s *Server) implicitRoute(c Conn, topic string) *protocol.TopicRouteData {
	l := s.local
	if l == nil || l.Implicit == nil {
		return nil
	}
	t, b, addr := l.Implicit(topic), s.table.brokers[l.Name], l.Address(c)
	justDeleted := func(d deletion) bool { return d.topic == topic && s.now().Sub(d.at) < deletedFor }
	if t == nil || b == nil || addr == "" || slices.ContainsFunc(l.deleted, justDeleted) {
		return nil
	}
	return &protocol.TopicRouteData{
		BrokerDatas:       []protocol.BrokerData{b.data(addr)},
		QueueDatas:        []protocol.QueueData{{BrokerName: l.Name, Perm: t.Perm, ReadQueueNums: t.ReadQueueNums, WriteQueueNums: t.WriteQueueNums}},
		FilterServerTable: map[string][]string{},
	}
}

// getImplicitRoute is getRoute for such a topic.
func (s *Server) getImplicitRoute(c Conn, cmd *protocol.Command, h *protocol.GetRouteinfoRequest, form routeForm) *protocol.Command {
	r := s.implicitRoute(c, string(h.Topic))
	if r == nil {
		return noRoute(cmd, h.Topic)
	}
	if zoned(h) {
		keepZone(r, string(h.ZoneName))
	}
	return s.withBody(cmd, appendRoute(r, form.standard))
}
