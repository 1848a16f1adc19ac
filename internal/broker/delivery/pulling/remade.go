package pulling

import (
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/message"
)

// A client keeps its offsets while a topic is deleted and made again. In the new topic they would skip messages.

// leaveFormerTopic redirects a pull whose offset may be that of an earlier topic, until the client pulls from its group's offset or before it.
func (p *Pass) leaveFormerTopic(q *pull, r *Request) (res Result, moved bool) {
	if q.client == nil || message.IsLight(q.dest.Name) { // light queues have no IDs
		return res, false
	}
	key, id := clients.GroupQueue{Group: q.group.Name, Topic: q.dest.Config.Name, Queue: q.Queue.ID()}, q.dest.Config.ID
	known, former := q.client.Origins.Check(key, id)
	if former {
		r.Commit = offset.None
		if at := max(p.offsets(q).At(key.Queue), q.Queue.Min()); q.Offset > at {
			res = p.redirect(q, at)
			q.soften(&res)
			return res, true
		}
	}
	if former || !known {
		q.client.Origins.Set(key, id)
	}
	return res, false
}

// ofFormerTopic reports whether the offset that a client, which may be nil, has in a queue is that of an earlier topic than the one with an
// ID.
func ofFormerTopic(client *clients.Client, o groupQueue, topicID uint64) bool {
	if client == nil {
		return false
	}
	_, former := client.Origins.Check(clients.GroupQueue{Group: o.group, Topic: o.topic, Queue: o.queue}, topicID)
	return former
}

// bufferedOffset is a member's progress, with the IDs that its group and its topic had at that time.
type bufferedOffset struct {
	offset           message.QueueOffset
	groupID, topicID uint64
}

// outdated reports whether the group or the topic was deleted since the progress was buffered.
func (p *Pass) outdated(n memberQueue, at bufferedOffset) bool {
	name, _, _ := store.SplitMember(n.member)
	g, t := p.store.GroupOf([]byte(name)), p.store.TopicOf([]byte(n.topic))
	return g == nil || t == nil || entry.Recreated(at.groupID, g.ID) || entry.Recreated(at.topicID, t.ID)
}
