package proxy

import (
	"slices"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/protocols/classic/auth"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// lastBeat is the last heartbeat of a client's connection. It is replayed to a new leader, which then need not wait 30 s for the next
// heartbeat.
type lastBeat struct {
	data     *protocol.HeartbeatData // of the last one with subscriptions, without the groups that it has left since
	language protocol.Language
	version  int32
	flag     int32
	at       time.Time
	signed   []byte // the frame of the last one, if that has credentials

	replacedAt uint64 // the number of the last request before a connection to another node took over the memberships
}

// trackHeartbeat updates the saved heartbeat from a request on its way to the leader.
func (p *proxy) trackHeartbeat(code int32, frame []byte) {
	switch l := &p.beat; code {
	case protocol.ReqHeartBeat:
		c := decoded(frame)
		data, err := p.w.handler.ParseHeartbeat(p.s, c.Body)
		if err != nil || data.ClientID == "" {
			return
		}
		l.signed = nil
		if c.Ext.Text(protocol.FieldAccessKey) != "" || c.Ext.Text(protocol.FieldSecurityToken) != "" {
			l.signed = slices.Clone(frame)
		}
		l.at = time.Now()
		if !data.WithoutSub || data.HeartbeatFingerprint == 0 {
			l.data, l.language, l.version, l.flag = data, c.Language, c.Version, c.Flag
		}
	case protocol.ReqUnregisterClient:
		var h protocol.UnregisterClientRequest
		if h.Decode(&decoded(frame).Ext) == nil {
			l.unregister(h.ClientID, h.ProducerGroup, h.ConsumerGroup)
		}
	}
}

// unregister removes groups from the heartbeat.
func (l *lastBeat) unregister(clientID, producer, consumer string) {
	if d := l.data; d != nil && clientID == d.ClientID {
		d.ProducerDataSet = slices.DeleteFunc(d.ProducerDataSet, func(p protocol.ProducerData) bool { return p.GroupName == producer })
		d.ConsumerDataSet = slices.DeleteFunc(d.ConsumerDataSet, func(c protocol.ConsumerData) bool { return c.GroupName == consumer })
	}
}

// revoke is [clients.Relay.Unregister] at the node that has the client's connection.
func (p *proxy) revoke(clientID, producer, consumer string) {
	if producer == "" && consumer == "" {
		p.beat.data, p.beat.replacedAt = nil, p.count
	}
	p.beat.unregister(clientID, producer, consumer)
}

// lostMember reports whether a request is a pull from before the connection was replaced, which a new leader would get without a heartbeat.
func (l *lastBeat) lostMember(r *pending) bool {
	return l.data == nil && r.number <= l.replacedAt &&
		(r.code == protocol.ReqPullMessage || r.code == protocol.ReqLitePullMessage || r.code == protocol.ReqPullQueues)
}

// localRelay is the relay of a connection that this node's broker serves.
func (p *proxy) localRelay(l *Link) *clients.Relay {
	return &clients.Relay{Entry: p.s.Local(), Unregister: func(clientID, producer, consumer string) {
		p.s.Run(func() {
			if p.local == l {
				p.revoke(clientID, producer, consumer)
			}
		})
	}}
}

// relay returns the relay of a forwarded session. Unregistrations travel back as one-way requests, which [upstream.revoke] handles.
func (g *forwardedSession) relay(s *remoting.Session) *clients.Relay {
	return &clients.Relay{Entry: g.entry, Forwarded: true, Unregister: func(clientID, producer, consumer string) {
		n := &protocol.Command{Code: protocol.ReqUnregisterClient, Version: protocol.ServerVersion}
		h := protocol.UnregisterClientRequest{ClientID: clientID, ProducerGroup: producer, ConsumerGroup: consumer}
		h.Encode(&n.Ext)
		s.Notify(n)
	}}
}

// revoke applies an unregistration from the leader to the heartbeat that the proxy keeps.
func (h *upstream) revoke(c *protocol.Command) {
	var r protocol.UnregisterClientRequest
	if r.Decode(&c.Clone().Ext) == nil {
		h.tell(func() { h.p.revoke(r.ClientID, r.ProducerGroup, r.ConsumerGroup) })
	}
}

// isCurrent reports whether the client still sends heartbeats over the connection, and has not turned to another node: it has missed at
// most one.
func (l *lastBeat) isCurrent(b *broker.Broker) bool {
	return l.data != nil && time.Since(l.at) < b.Config().ClientExpiry/2
}

// replayCommand returns the saved heartbeat as a one-way request, or nil if the heartbeat is stale.
func (l *lastBeat) replayCommand(b *broker.Broker) *protocol.Command {
	if !l.isCurrent(b) {
		return nil
	}
	c := &protocol.Command{Code: protocol.ReqHeartBeat, Language: l.language, Version: l.version, Flag: l.flag | protocol.FlagOneway, Body: protocol.AppendJSON(nil, l.data)}
	c.Ext.SetInt(replayAgeField, time.Since(l.at).Microseconds())
	return c
}

// replay returns the heartbeat for a new leader, or nil, and its user if the credentials of the client's last heartbeat are valid.
func (p *proxy) replay() (beat *protocol.Command, user *broker.Identity) {
	if beat = p.beat.replayCommand(p.w.node.b); beat != nil && p.beat.signed != nil {
		if id, _ := p.w.guard.Authenticate(new(auth.IdentityOf(p.s)), &p.signIn.Token, decoded(p.beat.signed)); id.User != "" {
			user = &id
		}
	}
	return beat, user
}

// replayAgeField has the age of a replayed heartbeat in microseconds.
const replayAgeField = "metaqReplayAge"

// ReplayTime is when the client sent a replayed heartbeat; zero for any other.
func ReplayTime(c *protocol.Command) time.Time {
	age, err := strconv.ParseUint(c.Ext.Text(replayAgeField), 10, 40)
	if err != nil {
		return time.Time{}
	}
	return time.Now().Add(-time.Duration(age) * time.Microsecond)
}
