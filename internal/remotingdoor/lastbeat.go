package remotingdoor

import (
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/protocol"
)

// lastBeat is what a client has said of itself over a connection. A new leader is told at once, and need not wait 30 s for the next heartbeat.
type lastBeat struct {
	data     *protocol.HeartbeatData // of the last one with subscriptions, without the groups that it has left since
	language protocol.Language
	version  int32
	at       time.Time
}

// note looks at a request on its way to the leader.
func (l *lastBeat) note(code int32, frame []byte) {
	switch code {
	case protocol.ReqHeartBeat:
		c := decoded(frame)
		data, err := protocol.ParseHeartbeat(c.Body)
		if err != nil || data.ClientID == "" {
			return
		}
		if l.at = time.Now(); !data.WithoutSub || data.HeartbeatFingerprint == 0 {
			l.data, l.language, l.version = data, c.Language, c.Version
		}
	case protocol.ReqUnregisterClient:
		var h protocol.UnregisterClientRequest
		if d := l.data; d != nil && h.Decode(&decoded(frame).Ext) == nil && h.ClientID == d.ClientID {
			d.ProducerDataSet = slices.DeleteFunc(d.ProducerDataSet, func(p protocol.ProducerData) bool { return p.GroupName == h.ProducerGroup })
			d.ConsumerDataSet = slices.DeleteFunc(d.ConsumerDataSet, func(c protocol.ConsumerData) bool { return c.GroupName == h.ConsumerGroup })
		}
	}
}

// counts says whether the client still sends heartbeats over the connection, and has not turned to another node: it has missed at most one.
func (l *lastBeat) counts(b *broker.Broker) bool {
	return l.data != nil && time.Since(l.at) < b.Config().ClientExpiry/2
}

// again is the heartbeat as a one-way request; nil if it does not count.
func (l *lastBeat) again(b *broker.Broker) *protocol.Command {
	if !l.counts(b) {
		return nil
	}
	return &protocol.Command{Code: protocol.ReqHeartBeat, Language: l.language, Version: l.version, Flag: protocol.FlagOneway, Body: protocol.AppendJSON(nil, l.data)}
}
