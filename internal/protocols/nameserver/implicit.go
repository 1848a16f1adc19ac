package nameserver

import (
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// After deleting a topic, tools check that its route is gone. So recently deleted topics have no implicit route for a while.
const (
	maxDeleted = 256
	deletedFor = time.Minute
)

type deletion struct {
	topic string
	at    time.Time
}

func (l *localBroker) recordDeleted(topic string, now time.Time) {
	l.deleted = append(l.deleted[max(len(l.deleted)+1-maxDeleted, 0):], deletion{topic, now})
}

// implicitRoute is the route of a topic that is not in the table, see Local.Implicit; nil if it has none. The caller holds the lock.
func (s *Server) implicitRoute(c Conn, topic string) *protocol.TopicRouteData {
	justDeleted := func(d deletion) bool { return d.topic == topic && s.now().Sub(d.at) < deletedFor }
	if len(s.locals) == 0 || s.locals[0].Implicit == nil || slices.ContainsFunc(s.locals[0].deleted, justDeleted) {
		return nil
	}
	r, addresses := &protocol.TopicRouteData{FilterServerTable: map[string][]string{}}, s.localAddress(c)
	for _, l := range s.locals {
		if t, b := l.Implicit(topic), s.table.brokers[l.Name]; t != nil && b != nil && l.Address(c) != "" {
			r.BrokerDatas = append(r.BrokerDatas, b.data(addresses))
			r.QueueDatas = append(r.QueueDatas, protocol.QueueData{
				BrokerName: l.Name, Perm: s.table.shownPerm(l.Name, t.Perm), ReadQueueNums: t.ReadQueueNums, WriteQueueNums: t.WriteQueueNums,
			})
		}
	}
	if len(r.BrokerDatas) == 0 {
		return nil
	}
	return r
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
