package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// Running is the runtime state that a running consumer reports about itself: its settings, its queues and its stack traces.
type Running struct {
	ClientID   string            `json:"client_id"`
	Properties map[string]string `json:"properties"` // the consumer's settings, named as in its client library
	Queues     []RunningQueue    `json:"queues"`     // the queues assigned to the member
	Stacks     string            `json:"stacks,omitempty"`
}

// RunningQueue is the state of a queue assigned to a group member. Times are in ms since 1970.
type RunningQueue struct {
	Queue
	Committed    int64 `json:"committed"`
	Cached       int64 `json:"cached"` // messages fetched but not yet consumed
	LastPulled   int64 `json:"last_pulled"`
	LastConsumed int64 `json:"last_consumed"`
	Locked       bool  `json:"locked"`
}

// reportedQueueState is the state of one queue as a consumer reports it (RocketMQ's ProcessQueueInfo).
type reportedQueueState struct {
	CachedMsgCount       int64 `json:"cachedMsgCount"`
	CommitOffset         int64 `json:"commitOffset"`
	LastConsumeTimestamp int64 `json:"lastConsumeTimestamp"`
	LastPullTimestamp    int64 `json:"lastPullTimestamp"`
	Locked               bool  `json:"locked"`
}

// Running asks a member of a consumer group for its runtime state, with thread stack traces if stacks is true. It returns an [*Error] if
// the member is not connected or does not respond.
func (c *Client) Running(ctx context.Context, group, clientID string, stacks bool) (Running, error) {
	r := Running{ClientID: clientID, Queues: []RunningQueue{}}
	info, err := c.fetchRunningInfo(ctx, group, clientID, stacks)
	if err != nil {
		return r, err
	}
	r.Properties, r.Stacks = info.Properties, info.Jstack
	if len(info.MqTable) > 0 {
		var table map[protocol.MessageQueue]reportedQueueState
		if err := protocol.ParseJSON(info.MqTable, &table); err != nil {
			return r, fmt.Errorf("read the queues of %s: %w", clientID, err)
		}
		for q, p := range table {
			r.Queues = append(r.Queues, RunningQueue{
				Queue:     Queue{Topic: c.ns.Unwrap(q.Topic), Broker: q.BrokerName, ID: q.QueueId},
				Committed: p.CommitOffset, Cached: p.CachedMsgCount, LastPulled: p.LastPullTimestamp, LastConsumed: p.LastConsumeTimestamp,
				Locked: p.Locked,
			})
		}
	}
	slices.SortFunc(r.Queues, func(a, b RunningQueue) int { return compareQueues(a.Queue, b.Queue) })
	return r, nil
}

// fetchRunningInfo requests a group member's runtime state through each broker in order, until one succeeds.
func (c *Client) fetchRunningInfo(ctx context.Context, group, clientID string, stacks bool) (info protocol.ConsumerRunningInfo, err error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return info, err
	}
	h := &protocol.GetConsumerRunningInfoRequest{ConsumerGroup: group, ClientId: clientID, JstackEnable: stacks}
	for _, b := range brokers {
		var answer *protocol.Command
		if answer, err = c.callWithTimeout(ctx, relayedRequestTimeout(c), b.Addr, protocol.ReqGetConsumerRunningInfo, h, nil); err != nil {
			if hasResponseCode(err, protocol.RespConsumeMsgTimeout) { // the member would time out through the other brokers too
				break
			}
			continue
		}
		if err := protocol.ParseJSON(answer.Body, &info); err != nil {
			return info, fmt.Errorf("read answer of %s: %w", clientID, err)
		}
		return info, nil
	}
	return info, err
}

// Consumed is a consumer's report on the one message that [Client.ConsumeNow] made it process.
type Consumed struct {
	Result string `json:"result"` // RocketMQ's name for the outcome, such as CR_SUCCESS or CR_LATER (retry later)
	Remark string `json:"remark,omitempty"`
	Took   int64  `json:"took_ms"`
}

// ConsumeNow makes a group member consume one message immediately, even if the message's queue is not assigned to that member. No offset is
// committed. id is the message's [Message.OffsetID]. It returns an [*Error] if the member is not connected or does not respond.
//
// If there are several brokers, the request and its credentials go to the address in the ID, so pass only IDs from a source that you trust.
func (c *Client) ConsumeNow(ctx context.Context, group, clientID, id string) (Consumed, error) {
	host, _, err := message.ParseOffsetID(id)
	if err != nil {
		return Consumed{}, fmt.Errorf("%s is no offset id: %w", id, err)
	}
	addr := host.String()
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return Consumed{}, err
	}
	if !slices.ContainsFunc(brokers, func(b Broker) bool { return b.Addr == addr }) && len(brokers) == 1 {
		addr = brokers[0].Addr // with only one broker, assume that an unknown address in the ID is another address of that broker
	}
	answer, err := c.callWithTimeout(ctx, relayedRequestTimeout(c), addr, protocol.ReqConsumeMessageDirectly, &protocol.ConsumeMessageDirectlyRequest{
		ConsumerGroup: group, ClientId: clientID, MsgId: id,
	}, nil)
	if err != nil {
		return Consumed{}, err
	}
	var body protocol.ConsumeMessageDirectlyResult
	if err := protocol.ParseJSON(answer.Body, &body); err != nil {
		return Consumed{}, fmt.Errorf("read answer of %s: %w", clientID, err)
	}
	return Consumed{Result: body.ConsumeResult, Remark: body.Remark, Took: body.SpentTimeMills}, nil
}

// relayedRequestTimeout returns the timeout for a request that a broker relays to a consumer. The broker itself waits up to 10 s for that
// consumer.
func relayedRequestTimeout(c *Client) time.Duration { return c.o.Timeout + 10*time.Second }

// Producer is a connected producer.
type Producer struct {
	Group string `json:"group"`
	Member
	Seen int64 `json:"seen"` // time of the last heartbeat, in ms since 1970
}

// Producers lists the connected producers of all groups.
func (c *Client) Producers(ctx context.Context) ([]Producer, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	type key struct{ group, client string }
	found := map[key]*Producer{}
	for _, b := range brokers {
		var body protocol.ProducerTableInfo
		if err := c.callJSON(ctx, b.Addr, protocol.ReqGetAllProducerInfo, noHeader{}, &body); err != nil {
			return nil, err
		}
		for group, list := range body.Data {
			if !c.ns.Has(group) {
				continue
			}
			for _, p := range list {
				k := key{group, p.ClientId}
				if found[k] == nil {
					found[k] = &Producer{Group: c.ns.Unwrap(group), Member: Member{
						ClientID: p.ClientId, Addr: strings.TrimPrefix(p.RemoteIP, "/"), Language: p.Language, Version: p.Version,
						Protocol: p.Protocol, Release: p.Release,
					}}
				}
				found[k].Seen = max(found[k].Seen, p.LastUpdateTimestamp)
				if !slices.Contains(found[k].Brokers, b.Name) { // list a broker once, even if the producer has several connections to it
					found[k].Brokers = append(found[k].Brokers, b.Name)
				}
			}
		}
	}
	out := []Producer{}
	for _, p := range found {
		out = append(out, *p)
	}
	slices.SortFunc(out, func(a, b Producer) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.ClientID, b.ClientID))
	})
	return out, nil
}
