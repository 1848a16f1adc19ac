package pulling

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/message"
)

// Members of a group that consume in broadcast mode keep their progress themselves, in a file, and drop what they cannot
// consume. The group's attributes can say otherwise:
//
//   - broadcast.progress=server: the server records how far each member is: where it commits, or, as long as it commits
//     nothing, from where it pulls (every few seconds, as clients write their file). It is kept like the offsets of a
//     group, under the name GROUP@CLIENT, and can be asked for and reset by that name, also while the member is away. A reset is
//     told to each pull from elsewhere until the member pulls from there: an answer may be lost, and the member has its own file.
//   - broadcast.retry=member: what a member sends back comes again, to this member only: the retry topic's messages name
//     whom they are for, and members get their own.

// A group without broadcast.progress=server has offsets under GROUP@CLIENT only to carry a reset to a member.

// Limits of the progress that is stored for broadcast members.
const (
	maxMembers          = 1024            // per group with stored progress; beyond that, disconnected members are dropped
	maxBufferedProgress = 1 << 16         // queues of members whose progress waits to be stored
	progressFlushPeriod = 5 * time.Second // as clients write their file
)

// forMember restricts a pull of a group's retry topic to the retries of the requesting member.
func (p *Pass) forMember(q *pull, c *clients.Client) (err error) {
	if name, ok := message.GroupOfRetryTopic(q.dest.Config.Name); !ok || name != q.group.Name {
		return nil
	}
	if id := p.clients.RetryMember(&q.group.Group, c); id != "" {
		q.Filter, err = p.clients.ParseFilter([]byte("SQL92"), fmt.Appendf(nil, "%s = '%s'", clients.PropertyMember, strings.ReplaceAll(id, "'", "''")))
	}
	return err
}

// followMemberReset redirects a broadcast member's pull while a reset of that member is pending. The reset ends with a pull from its offset.
func (p *Pass) followMemberReset(q *pull, r *Request) (res Result, moved bool) {
	var buf [128]byte // avoids an allocation for the name
	o := q.key()
	t := p.store.Offsets.Of(append(append(append(buf[:0], o.group...), '@'), q.client.ID...), q.dest.Name)
	if !t.Pending(o.queue) {
		return res, false
	}
	member, at := store.MemberName(o.group, q.client.ID), t.At(o.queue)
	if q.Offset == at {
		p.endReset(member, o, t, r)
		p.beginReplay(q, member)
		q.client.Pulls.Set(o.group, o.topic, o.queue, at)
		return res, false
	}
	res = p.redirect(q, at)
	if p.toldBefore(q, member, t) {
		q.soften(&res)
	}
	return res, true
}

// replay is a broadcast member's rereading of a queue, from a reset to where the queue ended at that time.
type replay struct {
	over  *clients.Client // the connection that has followed the reset; nil: there was none
	until message.QueueOffset
}

func (p *Pass) beginReplay(q *pull, member string) {
	g := p.readings.findOrAdd(groupQueue{member, q.dest.Config.Name, q.Queue.ID()})
	g.mu.Lock()
	defer g.mu.Unlock()
	g.replay = replay{q.client, q.Queue.End()}
}

// predatesReset reports whether a member's position may be from before its last reset, because it comes over another connection than the replay.
// A frozen node or a broken link can deliver the requests of a former process late. A pull from the stored progress takes the replay over.
func (p *Pass) predatesReset(member string, o groupQueue, client *clients.Client, off message.QueueOffset, pulls bool) bool {
	g := p.readings.find(groupQueue{member, o.topic, o.queue})
	if g == nil {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	over, at := g.replay.over, p.store.Offsets.Named(member, o.topic).At(o.queue)
	switch {
	case over == nil || over == client:
	case at >= g.replay.until || over.Gone.Load() || p.clients.Consumer(over, o.group) == nil:
		g.replay = replay{}
	case off > at:
		return true
	case pulls:
		g.replay.over = client
	}
	return false
}

// toldBefore reports whether a member that broadcasts is told of the pending reset for the second time or more.
func (p *Pass) toldBefore(q *pull, member string, t *offset.Table) bool {
	g := p.readings.findOrAdd(groupQueue{member, q.dest.Config.Name, q.Queue.ID()})
	g.mu.Lock()
	defer g.mu.Unlock()
	c := g.join(q.client, member)
	again := c.told == t.Reset()
	c.told = t.Reset()
	return again
}

// resetIsForOthers reports whether the pull is a broadcast member's, and the group's pending reset is for connected members that divide queues.
func (p *Pass) resetIsForOthers(q *pull) bool {
	if q.role.Consumer == nil {
		return false
	}
	_, others := p.clients.Broadcasters(q.group.Name)
	return others > 0
}

// progressBuffer collects the progress of broadcast members until it is written to the log.
type progressBuffer struct {
	mu sync.Mutex // guards at
	at map[memberQueue]bufferedOffset
}

// memberQueue identifies a queue as one broadcast member consumes it.
type memberQueue struct {
	member, topic string
	queue         int32
}

func (n *progressBuffer) set(at memberQueue, off bufferedOffset) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.at == nil {
		n.at = map[memberQueue]bufferedOffset{}
	}
	if _, ok := n.at[at]; ok || len(n.at) < maxBufferedProgress { // else with a later pull
		n.at[at] = off
	}
}

// drop discards the buffered progress of a member in a topic.
func (n *progressBuffer) drop(member, topic string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.DeleteFunc(n.at, func(at memberQueue, _ bufferedOffset) bool { return at.member == member && at.topic == topic })
}

// dropReset discards the buffered progress in the queues that are reset.
func (n *progressBuffer) dropReset(resets []*entry.ResetOffsets) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, r := range resets {
		for _, it := range r.Items {
			delete(n.at, memberQueue{r.Group, r.Topic, it.Queue})
		}
	}
}

func (n *progressBuffer) take() map[memberQueue]bufferedOffset {
	n.mu.Lock()
	defer n.mu.Unlock()
	at := n.at
	n.at = nil
	return at
}

// bufferProgress buffers the progress of a broadcast member that its pull shows.
func (p *Pass) bufferProgress(r *Request, q *pull, member string) {
	if p.predatesReset(member, q.key(), r.Client, r.Offset, true) {
		return
	}
	if r.Commit >= 0 {
		p.commitMember(member, r.Topic, r.QueueID, r.Commit)
		r.Client.Pulls.SetCommits(q.group.Name)
		return
	}
	if !r.Client.Pulls.Commits(q.group.Name) && p.store.Offsets.Of([]byte(member), r.Topic).At(r.QueueID) < r.Offset {
		p.progress.set(memberQueue{member, q.dest.Config.Name, r.QueueID}, bufferedOffset{r.Offset, q.group.ID, q.dest.Config.ID})
	}
}

// commitMember puts the progress of a member into the pass's batch, if it is further than what is known. It says whether there is something to wait for.
func (p *Pass) commitMember(member string, topic []byte, queue int32, off message.QueueOffset) bool {
	d := p.tx.Find(topic)
	if d == nil || queue < 0 || int(queue) >= len(d.Queues.Queues) {
		return false
	}
	off = min(off, d.Queues.Queues[queue].End())
	t := p.store.Offsets.Of([]byte(member), topic)
	if t.At(queue) >= off || t.Pending(queue) {
		return false
	}
	p.admitMember(member)
	p.commitOffset(member, d.Config.Name, queue, off)
	return true
}

// admitMember keeps a group within maxMembers when a new member is added.
func (p *Pass) admitMember(member string) {
	s := p.Service
	if len(s.store.Offsets.TopicsOf(member)) > 0 {
		return
	}
	name, _, _ := store.SplitMember(member)
	known := s.store.MembersOf(name)
	others := map[string]bool{member: true} // that are new too
	for _, other := range p.tx.Committing() {
		if of, _, ok := store.SplitMember(other); ok && of == name && !slices.Contains(known, other) {
			others[other] = true
		}
	}
	over := len(known) + len(others) - maxMembers
	if over <= 0 {
		return
	}
	online := map[string]bool{}
	for _, id := range s.clients.MemberIDs(name) {
		online[store.MemberName(name, id)] = true
	}
	for _, old := range known {
		if over > 0 && !online[old] {
			over--
			s.store.Log.Info("progress of a broadcast member given up, there are too many", "group", name, "member", old, "limit", maxMembers)
			p.tx.Batch.Command(&entry.DeleteGroup{Name: old, CleanOffsets: true, Actor: "limit of members"})
		}
	}
}

// membersIn lists the members of a group whose progress in a topic is kept, by the names under which it is.
func (s *Service) membersIn(name, topic string) (members []string) {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	for _, m := range s.store.MembersOf(name) {
		if s.store.Offsets.Of([]byte(m), []byte(topic)) != nil {
			members = append(members, m)
		}
	}
	return members
}

// runProgressFlush writes the buffered progress to the log, every few seconds and when ctx ends.
func (s *Service) runProgressFlush(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			if !s.store.Replicated() { // else there may be no majority to wait for
				s.flushProgress(context.WithoutCancel(ctx))
			}
			return nil
		case <-period.After(progressFlushPeriod):
			s.flushProgress(ctx)
		}
	}
}

// flushProgress writes the buffered progress to the log. If that fails, the next pulls report the progress again.
func (s *Service) flushProgress(ctx context.Context) {
	at := s.progress.take()
	if len(at) == 0 {
		return
	}
	p := s.begin()
	for n, off := range at {
		if !p.outdated(n, off) {
			p.commitMember(n.member, []byte(n.topic), n.queue, off.offset)
		}
	}
	p.tx.Prompt = true
	if err := p.tx.Commit(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, shard.ErrNotLeader) {
		s.store.Log.Warn("progress of broadcast members could not be noted", "queues", len(at), "error", err)
	}
}

// commitOwn commits for a broadcast member whose progress the server stores. The offset only moves forward; only a reset lowers it.
func (p *Pass) commitOwn(r *CommitRequest, member string, o groupQueue) Committed {
	r.Client.Pulls.SetCommits(o.group)
	if p.predatesReset(member, o, r.Client, r.Offset, false) {
		p.meters.Stats.IgnoredCommits.Add(1)
		return CommitLate
	}
	if r.Offset < 0 || !p.commitMember(member, r.Topic, r.QueueID, r.Offset) && !p.awaitAnnounced(member, o, r.Offset) {
		return CommitKnown
	}
	p.tx.Durable = true
	return CommitPending
}
