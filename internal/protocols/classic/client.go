package classic

import (
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/protocols/classic/proxy"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// HEART_BEAT (34): who is connected, and what the members of consumer groups subscribe to
//
// * takes effect at once; the answer waits for groups and retry topics that have to be made
// * version 2: subscriptions may be left out when they are the same; IS_SUB_CHANGE asks for all of them
func heartBeat(w *worker, conn *conn, c *protocol.Command) error {
	data, err := w.ParseHeartbeat(conn.Session, c.Body)
	if err == nil && data.ClientID == "" {
		err = &protocol.FieldError{Field: "clientID", Why: "is missing"}
	}
	if err != nil {
		return err
	}
	h, unknown := beatOf(data, conn)
	h.ClientID, h.Language, h.Version = data.ClientID, c.Language.String(), c.Version
	h.Replayed = proxy.ReplayTime(c)
	a := c.Reply(protocol.RespSuccess, "")
	a.Ext.SetBool("IS_SUPPORT_HEART_BEAT_V2", true)
	a.Ext.SetBool("IS_SUB_CHANGE", unknown || data.HeartbeatFingerprint == 0)
	conn.answerAfter(w.loop.Heartbeat(conn.who, h, conn), c, a)
	return nil
}

// beatOf converts a heartbeat to the broker's type. unknown reports that the heartbeat omits subscriptions that differ from those last sent
// on this connection, or that were never sent.
func beatOf(data *protocol.HeartbeatData, conn *conn) (h *clients.Heartbeat, unknown bool) {
	h = &clients.Heartbeat{KeepSubscriptions: data.WithoutSub && data.HeartbeatFingerprint != 0}
	for _, p := range data.ProducerDataSet {
		h.Producers = append(h.Producers, p.GroupName)
	}
	for i := range data.ConsumerDataSet {
		d := &data.ConsumerDataSet[i]
		n := &clients.Consumer{
			Group: d.GroupName, Type: string(d.ConsumeType), Model: string(d.MessageModel), From: string(d.ConsumeFromWhere), UnitMode: d.UnitMode,
		}
		for j := range d.SubscriptionDataSet {
			n.Subscriptions = append(n.Subscriptions, subscriptionOf(&d.SubscriptionDataSet[j]))
		}
		h.Consumers = append(h.Consumers, n)
	}
	if client := conn.who.Client(); client != nil && client.Gone.Load() { // the broker has dropped its subscriptions
		conn.fingerprint = 0
	}
	unknown = conn.fingerprint != data.HeartbeatFingerprint
	if !h.KeepSubscriptions {
		conn.fingerprint = data.HeartbeatFingerprint
	}
	return h, unknown && h.KeepSubscriptions
}

func subscriptionOf(d *protocol.SubscriptionData) clients.Subscription {
	return clients.Subscription{
		Topic: d.Topic, Type: d.ExpressionType, Expression: d.SubString, Version: d.SubVersion, ByClass: d.ClassFilterMode,
	}
}

// UNREGISTER_CLIENT (35): the client leaves groups, also over a new connection, and gives its queue locks back; its pops that wait for messages of
// them get none any more
func unregisterClient(w *worker, conn *conn, c *protocol.Command) error {
	var h protocol.UnregisterClientRequest
	if err := h.Decode(&c.Ext); err != nil {
		return err
	}
	if err := w.loop.Unregister(conn.who, h.ClientID, h.ProducerGroup, h.ConsumerGroup, conn); err != nil {
		return err
	}
	conn.Answer(c, c.Reply(protocol.RespSuccess, ""))
	return nil
}

// GET_CONSUMER_LIST_BY_GROUP (38): the IDs of the clients that share a group's queues with the caller; code 1 if the group has no members.
func getConsumerList(w *worker, conn *conn, c *protocol.Command) error {
	var h protocol.GetConsumerListByGroupRequest
	if err := h.Decode(&c.Ext); err != nil {
		return err
	}
	ids, err := w.loop.Partners(conn.who, h.ConsumerGroup)
	if err != nil {
		return err
	}
	if len(ids) == 0 {
		conn.Answer(c, c.Reply(protocol.RespSystemError, "no consumer for this group, "+h.ConsumerGroup))
		return nil
	}
	a := c.Reply(protocol.RespSuccess, "")
	a.Body = protocol.AppendJSON(nil, &protocol.ConsumerIdList{ConsumerIdList: ids})
	conn.Answer(c, a)
	return nil
}
