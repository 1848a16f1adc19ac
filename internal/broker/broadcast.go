package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/internal/view/group"
	"github.com/metaqio/metaq/message"
)

// Members of a group that consume in broadcast mode keep their progress themselves, in a file, and drop what they cannot
// consume. The group's attributes can say otherwise:
//
//   - broadcast.progress=server: the server notes how far each member is: where it commits, or, as long as it commits
//     nothing, from where it pulls (every few seconds, as clients write their file). It is kept like the offsets of a
//     group, under the name GROUP@CLIENT, and can be asked for and reset by that name, also while the member is away. A reset is
//     told to each pull from elsewhere until the member pulls from there: an answer may be lost, and the member has its own file.
//   - broadcast.retry=member: what a member sends back comes again, to this member only: the retry topic's messages name
//     whom they are for, and members get their own.

// Attributes of a group.
const (
	attributeProgress = "broadcast.progress"
	attributeRetry    = "broadcast.retry"
)

var groupAttributes = map[string][]string{attributeProgress: {"client", "server"}, attributeRetry: {"off", "member"}}

// Bounds of what is noted.
const (
	maxMembers = 1024            // of a group, with their progress; beyond that, those that are not connected are given up
	maxNotes   = 1 << 16         // queues of members that wait to be noted
	notePeriod = 5 * time.Second // as clients write their file
	maxClient  = 255             // bytes of a member's client id
)

// propertyMember is a property of messages in a retry topic: the member that they are for.
const propertyMember = "BROADCAST_MEMBER"

// changeGroupAttributes applies "+key" → value and "-key" → "" to the attributes of a group. Other keys say what all of them are to be.
func changeGroupAttributes(old, changes map[string]string) (map[string]string, error) {
	if len(changes) == 0 {
		return old, nil
	}
	out, signed := map[string]string{}, false
	for key := range changes {
		signed = signed || key != "" && (key[0] == '+' || key[0] == '-')
	}
	if signed {
		maps.Copy(out, old)
	}
	for key, value := range changes {
		name := strings.TrimPrefix(key, "+")
		if signed && strings.HasPrefix(key, "-") {
			delete(out, key[1:])
			continue
		}
		if values, ok := groupAttributes[name]; ok && value != values[0] && value != values[1] {
			return nil, refuse(InvalidParameter, "value %q is not possible for attribute %s: it is %s or %s", value, name, values[0], values[1])
		}
		out[name] = value
	}
	if len(out) == 0 {
		return nil, nil
	}
	return out, nil
}

// memberName is the name under which a member's progress is kept. No group has such a name.
func memberName(group, client string) string { return group + "@" + client }

// splitMember takes a member's name apart; ok is false for that of a group.
func splitMember(name string) (group, client string, ok bool) {
	group, client, ok = strings.Cut(name, "@")
	return group, client, ok && group != "" && client != ""
}

func isMember(name string) bool { return strings.Contains(name, "@") }

// broadcasts says whether a client is a member of a group in broadcast mode.
func (t *clients) broadcasts(c *Client, group []byte) bool {
	if c == nil {
		return false
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	m := c.consumers[string(group)]
	return m != nil && m.Model == Broadcasting
}

// memberOf is the name under which a client's progress is kept when the server keeps it for each member; "" when it does not.
func (b *Broker) memberOf(g *group.Group, c *Client) string {
	if g == nil || len(g.Attributes) == 0 || g.Attributes[attributeProgress] != "server" || !b.clients.broadcasts(c, []byte(g.Name)) ||
		len(c.ID) > maxClient || strings.ContainsRune(c.ID, 0) {
		return ""
	}
	return memberName(g.Name, c.ID)
}

// retryMember is the client that a group's retries are for when each member has its own; "" when they are for any.
func (b *Broker) retryMember(g *entry.Group, c *Client) string {
	if len(g.Attributes) == 0 || g.Attributes[attributeRetry] != "member" || !b.clients.broadcasts(c, []byte(g.Name)) {
		return ""
	}
	return c.ID
}

// forMember has a pull of a group's retry topic find what is for the member that asks.
func (p *Pass) forMember(q *pull, c *Client) (err error) {
	if name, ok := message.GroupOfRetryTopic(q.dest.topic.Name); !ok || name != q.group.Name {
		return nil
	}
	if id := p.b.retryMember(&q.group.Group, c); id != "" {
		q.filter, err = p.b.parse([]byte("SQL92"), fmt.Appendf(nil, "%s = '%s'", propertyMember, strings.ReplaceAll(id, "'", "''")))
	}
	return err
}

// notes is how far members are, until that is put into the log.
type notes struct {
	mu sync.Mutex // guards at
	at map[note]message.QueueOffset
}

// note is a queue as a member consumes it.
type note struct {
	member, topic string
	queue         int32
}

func (n *notes) set(at note, off message.QueueOffset) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.at == nil {
		n.at = map[note]message.QueueOffset{}
	}
	if _, ok := n.at[at]; ok || len(n.at) < maxNotes { // else with a later pull
		n.at[at] = off
	}
}

// drop forgets what was noted of a member's queues in a topic.
func (n *notes) drop(member, topic string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.DeleteFunc(n.at, func(at note, _ message.QueueOffset) bool { return at.member == member && at.topic == topic })
}

func (n *notes) take() map[note]message.QueueOffset {
	n.mu.Lock()
	defer n.mu.Unlock()
	at := n.at
	n.at = nil
	return at
}

// advance notes what a pull says of the progress of a member.
func (p *Pass) advance(r *PullRequest, q *pull, member string) {
	if r.Commit >= 0 {
		p.commitMember(member, r.Topic, r.QueueID, r.Commit)
		r.Client.commits.Store(true)
		return
	}
	if !r.Client.commits.Load() && p.b.offsets.Of([]byte(member), r.Topic).At(r.QueueID) < r.Offset {
		p.b.notes.set(note{member, q.dest.topic.Name, r.QueueID}, r.Offset)
	}
}

// commitMember puts the progress of a member into the pass's batch, if it is further than what is known. It says whether there is something to wait for.
func (p *Pass) commitMember(member string, topic []byte, queue int32, off message.QueueOffset) bool {
	d := p.find(topic)
	if d == nil || queue < 0 || int(queue) >= len(d.queues.Queues) {
		return false
	}
	off = min(off, d.queues.Queues[queue].End())
	t := p.b.offsets.Of([]byte(member), topic)
	if t.At(queue) >= off || t.Pending(queue) {
		return false
	}
	p.admitMember(member)
	p.note(pendingCommit{member, d.topic.Name, entry.QueueAt{Queue: queue, Offset: off}, t})
	return true
}

// admitMember makes room for a member that is not known yet.
func (p *Pass) admitMember(member string) {
	b := p.b
	if len(b.offsets.TopicsOf(member)) > 0 {
		return
	}
	name, _, _ := splitMember(member)
	known := b.membersOf(name)
	others := map[string]bool{member: true} // that are new too
	for i := range p.commits {
		if of, _, ok := splitMember(p.commits[i].group); ok && of == name && !slices.Contains(known, p.commits[i].group) {
			others[p.commits[i].group] = true
		}
	}
	over := len(known) + len(others) - maxMembers
	if over <= 0 {
		return
	}
	online := map[string]bool{}
	for _, id := range b.MemberIDs(name) {
		online[memberName(name, id)] = true
	}
	for _, old := range known {
		if over > 0 && !online[old] {
			over--
			b.log.Info("progress of a broadcast member given up, there are too many", "group", name, "member", old, "limit", maxMembers)
			p.batch.Command(&entry.DeleteGroup{Name: old, CleanOffsets: true, Actor: "limit of members"})
		}
	}
}

// membersOf lists the members of a group whose progress is kept. REQUIRES: the state lock.
func (b *Broker) membersOf(name string) (out []string) {
	for _, g := range b.offsets.Groups() {
		if of, _, ok := splitMember(g); ok && of == name {
			out = append(out, g)
		}
	}
	return out
}

// membersIn lists the members of a group whose progress in a topic is kept, by the names under which it is.
func (b *Broker) membersIn(name, topic string) (members []string) {
	b.shard.RLock()
	defer b.shard.RUnlock()
	for _, m := range b.membersOf(name) {
		if b.offsets.Of([]byte(m), []byte(topic)) != nil {
			members = append(members, m)
		}
	}
	return members
}

// runNotes puts what was noted into the log, every few seconds and at the end.
func (b *Broker) runNotes(ctx context.Context) error {
	tick := time.NewTicker(notePeriod)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			b.flushNotes(context.WithoutCancel(ctx))
			return nil
		case <-tick.C:
			b.flushNotes(ctx)
		}
	}
}

// flushNotes puts what was noted into the log. What cannot be stored comes again with the next pulls.
func (b *Broker) flushNotes(ctx context.Context) {
	at := b.notes.take()
	if len(at) == 0 {
		return
	}
	p, batch := b.coldPass(), &shard.Batch{}
	done := make(chan struct{})
	batch.Done = func(*shard.Batch) { close(done) }
	p.Begin(batch)
	for n, off := range at {
		p.commitMember(n.member, []byte(n.topic), n.queue, off)
	}
	p.prompt = true
	if !p.End() {
		return
	}
	select {
	case <-done:
	case <-ctx.Done():
		return
	}
	if batch.Err != nil && !errors.Is(batch.Err, shard.ErrNotLeader) {
		b.log.Warn("progress of broadcast members could not be noted", "queues", len(at), "error", batch.Err)
	}
}

// resetMembers are the commands by which a reset of a group counts for its members and subgroups too.
func (b *Broker) resetMembers(name, topic string, items []entry.QueueAt, actor string) (commands []entry.Command) {
	if g, ok := b.Group(name); !ok || g.Attributes[attributeProgress] != "server" {
		return b.resetSubgroups(entry.ResetOffsets{Group: name, Topic: topic, Items: items, Pending: true, Actor: actor})
	}
	for _, m := range b.membersIn(name, topic) {
		b.notes.drop(m, topic)
		commands = append(commands, &entry.ResetOffsets{Group: m, Topic: topic, Items: items, Pending: true, Actor: actor})
	}
	return commands
}

// checkReset says what is wrong with whose offsets are to be reset: a group's, or a member's.
func (b *Broker) checkReset(name string) error {
	g, ok := b.Group(name)
	if of, _, member := splitMember(name); member {
		if g, ok = b.Group(of); ok && g.Attributes[attributeProgress] != "server" {
			return refuse(InvalidParameter, "the members of group %s keep their progress themselves (attribute %s)", of, attributeProgress)
		}
	}
	if !ok {
		return refuse(GroupNotFound, "subscription group [%s] not exist", name)
	}
	return nil
}

// commitOwn is Pass.Commit of a member whose progress the server keeps. It goes forth only: a reset takes it back.
func (p *Pass) commitOwn(r *CommitRequest, member string) Committed {
	r.Client.commits.Store(true)
	if r.Offset < 0 || !p.commitMember(member, r.Topic, r.QueueID, r.Offset) {
		return CommitKnown
	}
	p.durable = true
	return CommitPending
}
