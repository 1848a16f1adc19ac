package source

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// parallel is how many administrative requests are under way at a time.
const parallel = 8

// Broker is a client of one source broker's master.
type Broker struct {
	Name, Cluster, Address string
	Slaves                 []string
	c                      *Cluster
}

// Broker returns a client for a broker whose address is known.
func (c *Cluster) Broker(name, cluster, address string) *Broker {
	return &Broker{Name: name, Cluster: cluster, Address: address, c: c}
}

// each calls f for all items, several at a time.
func each[T any](ctx context.Context, items []T, f func(context.Context, T) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallel)
	for _, item := range items {
		g.Go(func() error { return f(ctx, item) })
	}
	return g.Wait()
}

// Settings returns the broker's configuration, by key.
func (b *Broker) Settings(ctx context.Context) (map[string]string, error) {
	return b.c.properties(ctx, b.Address, protocol.ReqGetBrokerConfig)
}

// Runtime is the status that a broker reports about its process and its log.
type Runtime struct {
	Version          string // such as 5.5.0
	Boot             string // differs after a restart
	LogStart, LogEnd int64
	Indexed          bool // the queues have all of the log
}

// IsVersion4 reports whether the broker is older than 5.0.
func (r Runtime) IsVersion4() bool { return r.Version < "5" }

// Runtime requests the broker's runtime status.
func (b *Broker) Runtime(ctx context.Context) (Runtime, error) {
	info, err := ask[protocol.KVTable](ctx, b.c, b.Address, protocol.ReqGetBrokerRuntimeInfo, nil)
	number := func(name string) int64 {
		n, _ := strconv.ParseInt(info.Table[name], 10, 64)
		return max(n, 0)
	}
	return Runtime{
		Version: strings.ReplaceAll(strings.TrimPrefix(info.Table["brokerVersionDesc"], "V"), "_", "."), Boot: info.Table["bootTimestamp"],
		LogStart: number("commitLogMinOffset"), LogEnd: number("commitLogMaxOffset"), Indexed: number("dispatchBehindBytes") == 0,
	}, err
}

// Catalog is a broker's topics and groups, including the system ones.
type Catalog struct {
	Topics protocol.TopicConfigWrapper
	Groups protocol.SubscriptionGroupWrapper
	Pop    map[string]map[string]int32 // by group and topic: how many further members share a queue
}

// Catalog requests the broker's topics and groups.
func (b *Broker) Catalog(ctx context.Context) (c Catalog, err error) {
	if c.Groups, err = ask[protocol.SubscriptionGroupWrapper](ctx, b.c, b.Address, protocol.ReqGetAllSubscriptiongroupConfig, nil); err != nil {
		return c, err
	}
	if c.Topics, err = ask[protocol.TopicConfigWrapper](ctx, b.c, b.Address, protocol.ReqGetAllTopicConfig, nil); err != nil {
		return c, err
	}
	modes, err := ask[protocol.MessageRequestModes](ctx, b.c, b.Address, protocol.ReqGetAllMessageRequestMode, nil)
	if err != nil && !refusedWith(err, protocol.RespRequestCodeNotSupported) {
		return c, err
	}
	c.Pop = map[string]map[string]int32{}
	for topic, groups := range modes.MessageRequestModeMap {
		for group, m := range groups {
			if m.Mode == protocol.ModePop {
				if c.Pop[group] == nil {
					c.Pop[group] = map[string]int32{}
				}
				c.Pop[group][topic] = max(m.PopShareQueueNum, 0)
			}
		}
	}
	return c, nil
}

// Subscription identifies a group together with a topic that it consumes.
type Subscription struct{ Group, Topic string }

// Offsets returns the committed offsets of all groups, by queue.
func (b *Broker) Offsets(ctx context.Context) (map[Subscription]map[int32]int64, error) {
	table, err := ask[protocol.ConsumerOffsets](ctx, b.c, b.Address, protocol.ReqGetAllConsumerOffset, nil)
	all := make(map[Subscription]map[int32]int64, len(table.OffsetTable))
	for key, offsets := range table.OffsetTable {
		topic, group, _ := strings.Cut(key, "@")
		all[Subscription{group, topic}] = offsets
	}
	return all, err
}

// Queue identifies a queue of a topic.
type Queue struct {
	Topic string
	ID    int32
}

// Range is the offsets of a queue from Next up to End, which is excluded.
type Range struct {
	Queue
	Next, End int64
	Sparse    bool // offsets are missing as a rule, because the topic is compacted

	position int64 // in the log, of the message that was read last
}

// Bounds lists what the queues of some topics have, in order. It leaves out the queues that never had a message, and topics that do not exist.
func (b *Broker) Bounds(ctx context.Context, topics ...string) (ranges []*Range, err error) {
	var mu sync.Mutex
	err = each(ctx, topics, func(ctx context.Context, topic string) error {
		stats, err := ask[protocol.TopicStatsTable](ctx, b.c, b.Address, protocol.ReqGetTopicStatsInfo, &protocol.GetTopicStatsInfoRequest{Topic: topic})
		if refusedWith(err, protocol.RespTopicNotExist) {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		for q, o := range stats.OffsetTable {
			if o.MaxOffset > 0 {
				ranges = append(ranges, &Range{Queue: Queue{topic, q.QueueId}, Next: min(o.MinOffset, o.MaxOffset), End: o.MaxOffset})
			}
		}
		return err
	})
	slices.SortFunc(ranges, func(a, b *Range) int { return a.Compare(b.Queue) })
	return ranges, err
}

// DrainedBounds is Bounds for the queues that are read but no longer written, which a 4.x broker leaves out there.
func (b *Broker) DrainedBounds(ctx context.Context, t *protocol.TopicConfig) (ranges []*Range, err error) {
	for id := t.WriteQueueNums; id < t.ReadQueueNums; id++ {
		r := &Range{Queue: Queue{t.TopicName, id}}
		for code, into := range map[int32]*int64{protocol.ReqGetMinOffset: &r.Next, protocol.ReqGetMaxOffset: &r.End} {
			var h protocol.GetMaxOffsetResponse // both requests have the same fields
			answer, err := b.c.call(ctx, b.Address, code, &protocol.GetMaxOffsetRequest{Topic: []byte(t.TopicName), QueueId: id, Committed: true, Lo: true}, nil)
			if err == nil {
				err = h.Decode(&answer.Ext)
			}
			*into = max(h.Offset, 0)
			if err != nil {
				return nil, err
			}
		}
		if r.End > 0 {
			ranges = append(ranges, r)
		}
	}
	return ranges, nil
}

// Compare orders queues by topic and number.
func (q Queue) Compare(o Queue) int {
	if q.Topic != o.Topic {
		return strings.Compare(q.Topic, o.Topic)
	}
	return int(q.ID - o.ID)
}

// eachConnected calls f for those of some groups that have members, several at a time.
func (b *Broker) eachConnected(ctx context.Context, groups []string, f func(ctx context.Context, group string, members *protocol.ConsumerConnection)) error {
	return each(ctx, groups, func(ctx context.Context, group string) error {
		members, err := ask[protocol.ConsumerConnection](ctx, b.c, b.Address, protocol.ReqGetConsumerConnectionList, &protocol.GetConsumerConnectionListRequest{ConsumerGroup: group})
		if refusedWith(err, protocol.RespConsumerNotOnline) || err == nil && len(members.ConnectionSet) == 0 {
			return nil
		}
		if err != nil {
			return err
		}
		f(ctx, group, &members)
		return context.Cause(ctx)
	})
}

// membersAsked bounds the wait for a group: the broker waits 10 s for each member that does not answer.
const membersAsked = 3

// OrderlyTopics lists the topics that connected members of some groups consume in order. A group that does not tell is silent, and counts as orderly:
// a pause of its producers does less harm than a loss of order.
func (b *Broker) OrderlyTopics(ctx context.Context, groups []string) (topics, silent []string, err error) {
	var mu sync.Mutex
	err = b.eachConnected(ctx, groups, func(ctx context.Context, group string, members *protocol.ConsumerConnection) {
		if len(members.SubscriptionTable) == 0 {
			return
		}
		orderly, told := true, false
		for _, member := range members.ConnectionSet[:min(len(members.ConnectionSet), membersAsked)] {
			h := &protocol.GetConsumerRunningInfoRequest{ConsumerGroup: group, ClientId: member.ClientId}
			if info, err := ask[protocol.ConsumerRunningInfo](ctx, b.c, b.Address, protocol.ReqGetConsumerRunningInfo, h); err == nil {
				orderly, told = info.Properties["PROP_CONSUMEORDERLY"] == "true", true
				break
			}
		}
		mu.Lock()
		defer mu.Unlock()
		if orderly {
			topics = slices.AppendSeq(topics, maps.Keys(members.SubscriptionTable))
		}
		if !told {
			silent = append(silent, group)
		}
	})
	slices.Sort(silent)
	return topics, silent, err
}

// AssigningGroups lists those of some groups whose members pull without a subscription. Java's client polls no route for such a consumer.
func (b *Broker) AssigningGroups(ctx context.Context, groups []string) (assigning []string, err error) {
	var mu sync.Mutex
	err = b.eachConnected(ctx, groups, func(_ context.Context, group string, members *protocol.ConsumerConnection) {
		if len(members.SubscriptionTable) == 0 {
			mu.Lock()
			defer mu.Unlock()
			assigning = append(assigning, group)
		}
	})
	slices.Sort(assigning)
	return assigning, err
}

// User is a user account of RocketMQ 5.3 or later.
type User struct {
	protocol.UserInfo
	Policies []protocol.AclPolicy
}

// Users returns the broker's users with their passwords and access rules.
func (b *Broker) Users(ctx context.Context) (users []User, err error) {
	infos, err := ask[[]protocol.UserInfo](ctx, b.c, b.Address, protocol.ReqAuthListUser, nil)
	if err != nil {
		return nil, err
	}
	acls, err := ask[[]protocol.AclInfo](ctx, b.c, b.Address, protocol.ReqAuthListAcl, nil)
	if err != nil {
		return nil, err
	}
	for _, info := range infos {
		u := User{UserInfo: info}
		if u.Password == "" {
			if u.UserInfo, err = ask[protocol.UserInfo](ctx, b.c, b.Address, protocol.ReqAuthGetUser, &protocol.UserRequest{Username: info.Username}); err != nil {
				return nil, err
			}
		}
		if i := slices.IndexFunc(acls, func(a protocol.AclInfo) bool { return a.Subject == "User:"+info.Username }); i >= 0 {
			u.Policies = acls[i].Policies
		}
		users = append(users, u)
	}
	return users, nil
}
