package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// NoOffset is the value reported as the committed offset of a group that has not committed an offset in a queue.
const NoOffset = -1

// GroupOffset is a group's committed offset in a queue, with the queue's offset range.
type GroupOffset struct {
	Queue
	Min       int64 `json:"min"`       // offset of the oldest message
	Committed int64 `json:"committed"` // offset of the next message to be consumed, or NoOffset
	Max       int64 `json:"max"`       // offset of the next message to be stored
}

// Offsets returns a group's offsets in the queues of a topic. Errors: ErrNotThere.
func (c *Client) Offsets(ctx context.Context, group, topic string) ([]GroupOffset, error) {
	r, err := c.Route(ctx, topic)
	if err != nil {
		return nil, err
	}
	offsets := []GroupOffset{}
	for _, q := range r.ReadQueues() {
		o := GroupOffset{Queue: q}
		if o.Min, o.Max, err = c.Bounds(ctx, q); err != nil {
			return nil, err
		}
		if o.Committed, err = c.committedOffset(ctx, group, q); err != nil {
			return nil, err
		}
		offsets = append(offsets, o)
	}
	return offsets, nil
}

// MemberOf returns the pseudo group name under which MetaQ stores the offsets of one member of a broadcasting group. MetaQ stores such
// offsets if the group has the attribute broadcast.progress=server. Pass the name as the group to Offsets, PlanReset and ApplyReset.
func MemberOf(group, client string) string { return group + "@" + client }

// MembersIn lists the client IDs of those members of a broadcasting group whose offsets in a topic the brokers store. See [MemberOf].
func (c *Client) MembersIn(ctx context.Context, group, topic string) ([]string, error) {
	pairs, err := c.GroupTopics(ctx)
	var ids []string
	for _, p := range pairs {
		if id, ok := strings.CutPrefix(p.Group, MemberOf(group, "")); ok && p.Topic == topic {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// GroupTopic is a group, or a name from [MemberOf], with a topic in which it has committed offsets.
type GroupTopic struct {
	Group string `json:"group"`
	Topic string `json:"topic"`
}

// GroupTopics lists, in order, each group with each topic in which it has committed offsets on any broker.
func (c *Client) GroupTopics(ctx context.Context) ([]GroupTopic, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	var pairs []GroupTopic
	for _, b := range brokers {
		var all protocol.ConsumerOffsets
		if err := c.callJSON(ctx, b.Addr, protocol.ReqGetAllConsumerOffset, noHeader{}, &all); err != nil {
			return nil, err
		}
		for name := range all.OffsetTable {
			if topic, group, _ := strings.Cut(name, "@"); c.ns.Has(topic) && c.ns.Has(group) {
				pairs = append(pairs, GroupTopic{c.ns.Unwrap(group), c.ns.Unwrap(topic)})
			}
		}
	}
	slices.SortFunc(pairs, func(a, b GroupTopic) int { return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic)) })
	return slices.Compact(pairs), nil
}

// Bounds returns a queue's offset range: first is the offset of the oldest message, and next is the offset that the next message will get.
func (c *Client) Bounds(ctx context.Context, q Queue) (first, next int64, err error) {
	addr, err := c.queueAddr(ctx, q)
	if err != nil {
		return 0, 0, err
	}
	var low protocol.GetMinOffsetResponse
	var high protocol.GetMaxOffsetResponse
	answer, err := c.call(ctx, addr, protocol.ReqGetMinOffset, &protocol.GetMinOffsetRequest{
		Topic: []byte(q.Topic), QueueId: q.ID, Bname: []byte(q.Broker), Lo: true,
	}, nil)
	if err != nil {
		return 0, 0, err
	}
	if err := low.Decode(&answer.Ext); err != nil {
		return 0, 0, err
	}
	answer, err = c.call(ctx, addr, protocol.ReqGetMaxOffset, &protocol.GetMaxOffsetRequest{
		Topic: []byte(q.Topic), QueueId: q.ID, Committed: true, Bname: []byte(q.Broker), Lo: true,
	}, nil)
	if err != nil {
		return 0, 0, err
	}
	if err := high.Decode(&answer.Ext); err != nil {
		return 0, 0, err
	}
	return low.Offset, high.Offset, nil
}

// queueAddr returns the address of the broker that has a queue.
func (c *Client) queueAddr(ctx context.Context, q Queue) (string, error) {
	if q.addr != "" {
		return q.addr, nil
	}
	brokers, err := c.namedOrAllBrokers(ctx, q.Broker)
	if err != nil {
		return "", err
	}
	return brokers[0].Addr, nil
}

func (c *Client) committedOffset(ctx context.Context, group string, q Queue) (int64, error) {
	answer, err := c.call(ctx, q.addr, protocol.ReqQueryConsumerOffset, &protocol.QueryConsumerOffsetRequest{
		ConsumerGroup: []byte(group), Topic: []byte(q.Topic), QueueId: q.ID, Bname: []byte(q.Broker), Lo: true,
	}, nil, protocol.RespQueryNotFound)
	if err != nil {
		return 0, err
	}
	if answer.Code == protocol.RespQueryNotFound {
		return NoOffset, nil
	}
	var h protocol.QueryConsumerOffsetResponse
	err = h.Decode(&answer.Ext)
	return h.Offset, err
}

// OffsetAt returns the offset of a queue's first message that was stored at or after a time, given in ms since 1970. If there is no such
// message, it returns the end of the queue.
func (c *Client) OffsetAt(ctx context.Context, q Queue, ms int64) (int64, error) {
	addr, err := c.queueAddr(ctx, q)
	if err != nil {
		return 0, err
	}
	answer, err := c.call(ctx, addr, protocol.ReqSearchOffsetByTimestamp, &protocol.SearchOffsetRequest{
		Topic: []byte(q.Topic), QueueId: q.ID, Timestamp: ms, Bname: []byte(q.Broker), Lo: true,
	}, nil)
	if err != nil {
		return 0, err
	}
	var h protocol.SearchOffsetResponse
	err = h.Decode(&answer.Ext)
	return h.Offset, err
}

// Place is a seek target that applies to any queue: the start, the end, a time or an offset. [Client.Find] converts it to an offset.
type Place struct {
	kind  seekTargetKind
	value int64
}

type seekTargetKind byte

const (
	seekEarliest seekTargetKind = iota
	seekLatest
	seekTime
	seekOffset
)

// Earliest returns the Place of the oldest message.
func Earliest() Place { return Place{kind: seekEarliest} }

// Latest returns the Place at the end of the queue.
func Latest() Place { return Place{kind: seekLatest} }

// AtTime returns the Place of the first message stored at or after a time, given in ms since 1970.
func AtTime(ms int64) Place { return Place{kind: seekTime, value: ms} }

// AtOffset returns the Place of the message with the given offset.
func AtOffset(offset int64) Place { return Place{kind: seekOffset, value: offset} }

// Find returns the offset in queue q that the seek target p refers to. An offset outside the queue's range is an error.
func (c *Client) Find(ctx context.Context, q Queue, p Place) (int64, error) {
	if p.kind == seekTime {
		return c.OffsetAt(ctx, q, p.value)
	}
	first, next, err := c.Bounds(ctx, q)
	if err != nil {
		return 0, err
	}
	return p.offsetInQueue(q, first, next)
}

// offsetInQueue returns the offset that p refers to in a queue whose offsets range from first to next. p must not come from AtTime.
func (p Place) offsetInQueue(q Queue, first, next int64) (int64, error) {
	switch p.kind {
	case seekEarliest:
		return first, nil
	case seekLatest:
		return next, nil
	}
	if p.value < first || p.value > next {
		return 0, fmt.Errorf("queue %d of %s on %s has offsets %d to %d, not %d", q.ID, q.Topic, q.Broker, first, next, p.value)
	}
	return p.value, nil
}

// Reset is a planned change of a group's committed offset in one queue.
type Reset struct {
	Queue
	From   int64 `json:"from"` // the currently committed offset, or NoOffset
	To     int64 `json:"to"`
	Replay int64 `json:"replay"` // number of messages delivered again, or for the first time if From is NoOffset
	Skip   int64 `json:"skip"`   // number of messages that the group skips
}

// newReset plans a change of the committed offset from o.Committed to the offset to, and counts the replayed or skipped messages.
func newReset(o GroupOffset, to int64) Reset {
	r := Reset{Queue: o.Queue, From: o.Committed, To: to}
	from, to := max(o.Committed, o.Min), max(to, o.Min) // messages deleted by retention are neither replayed nor skipped
	switch {
	case o.Committed == NoOffset:
		r.Replay, r.Skip = max(o.Max-to, 0), to-from
	case to < from:
		r.Replay = from - to
	default:
		r.Skip = to - from
	}
	return r
}

// PlanReset computes the effect of resetting a group's offsets in a topic, without changing anything. Errors: ErrNotThere.
func (c *Client) PlanReset(ctx context.Context, group, topic string, to Place) ([]Reset, error) {
	offsets, err := c.Offsets(ctx, group, topic)
	if err != nil {
		return nil, err
	}
	plan := make([]Reset, 0, len(offsets))
	for _, o := range offsets {
		at := int64(0)
		if to.kind == seekTime {
			at, err = c.OffsetAt(ctx, o.Queue, to.value)
		} else {
			at, err = to.offsetInQueue(o.Queue, o.Min, o.Max)
		}
		if err != nil {
			return nil, err
		}
		plan = append(plan, newReset(o, at))
	}
	return plan, nil
}

// PlanClone computes the effect of copying one group's offsets in a topic to another group, without changing anything. Queues in which the
// source group has no offset are omitted. Errors: ErrNotThere.
func (c *Client) PlanClone(ctx context.Context, from, to, topic string) ([]Reset, error) {
	source, err := c.Offsets(ctx, from, topic)
	if err != nil {
		return nil, err
	}
	target, err := c.Offsets(ctx, to, topic)
	if err != nil {
		return nil, err
	}
	plan := []Reset{}
	for _, o := range source {
		i := slices.IndexFunc(target, func(t GroupOffset) bool { return t.Queue == o.Queue })
		if i >= 0 && o.Committed != NoOffset {
			plan = append(plan, newReset(target[i], o.Committed))
		}
	}
	return plan, nil
}

// ApplyReset carries out a plan from PlanReset or PlanClone, and connected members continue at the new offsets.
//
// If a broker does not support reset requests, ApplyReset commits the offsets as a consumer would, and connected members may overwrite
// them. It also commits the offsets for a group that does not exist yet, which creates the group.
func (c *Client) ApplyReset(ctx context.Context, group string, plan []Reset) error {
	for _, r := range plan {
		_, err := c.call(ctx, r.addr, protocol.ReqInvokeBrokerToResetOffset, &protocol.ResetOffsetRequest{
			Topic: r.Topic, Group: group, QueueId: r.ID, Offset: r.To, IsForce: true,
		}, nil)
		if hasResponseCode(err, protocol.RespRequestCodeNotSupported, protocol.RespConsumerNotOnline, protocol.RespSubscriptionGroupNotExist) {
			err = c.Commit(ctx, group, r.Queue, r.To)
		}
		if err != nil {
			return fmt.Errorf("reset queue %d of %s on %s: %w", r.ID, r.Topic, r.Broker, err)
		}
	}
	return nil
}
