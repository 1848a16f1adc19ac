package administration

import (
	"context"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// VIEW_BROKER_STATS_DATA (315): what passed in the last minute, hour and day; 1 when nothing has, or the name is not known.
func statsData(_ context.Context, r *request) *protocol.Command {
	var h protocol.ViewBrokerStatsDataRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	rates, err := r.b.Meters.Rates(h.StatsName, h.StatsKey)
	if err != nil {
		return r.fail(err)
	}
	item := func(v metrics.Rate) protocol.BrokerStatsItem {
		return protocol.BrokerStatsItem{Sum: v.Sum, Tps: v.PerSecond, Avgpt: v.Average}
	}
	return r.json(protocol.AppendJSON(nil, &protocol.BrokerStatsData{
		StatsMinute: item(rates.Minute), StatsHour: item(rates.Hour), StatsDay: item(rates.Day),
	}))
}

// GET_BROKER_CONSUME_STATS (317): how far all groups are in all topics.
func allConsumeStats(ctx context.Context, r *request) *protocol.Command {
	var h protocol.GetBrokerConsumeStatsRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	all, err := r.admin().AllProgress(ctx, h.IsOrder)
	if err != nil {
		return r.fail(err)
	}
	body := protocol.ConsumeStatsList{BrokerAddr: r.storeHost(r.s).String(), ConsumeStatsList: []map[string][]protocol.ConsumeStats{}}
	group := ""
	for _, g := range all { // those of a group follow each other
		if g.Group != group {
			group = g.Group
			body.ConsumeStatsList = append(body.ConsumeStatsList, map[string][]protocol.ConsumeStats{})
		}
		list := body.ConsumeStatsList[len(body.ConsumeStatsList)-1]
		list[group] = append(list[group], r.consumeStats(g.Queues, g.Rate))
		for _, q := range g.Queues {
			o := offsetsOf(&q)
			body.TotalDiff += q.Lag
			body.TotalInflightDiff += o.PullOffset - o.ConsumerOffset
		}
	}
	return r.json(protocol.AppendJSON(nil, &body))
}

// consumeStats is progress in the protocol's form.
func (r *request) consumeStats(progress []admin.QueueProgress, rate float64) protocol.ConsumeStats {
	body := protocol.ConsumeStats{ConsumeTps: rate, OffsetTable: map[protocol.MessageQueue]protocol.OffsetWrapper{}}
	for _, p := range progress {
		body.OffsetTable[r.queue(p.Topic, p.Queue)] = offsetsOf(&p)
	}
	return body
}

// offsetsOf describes a queue so that tools, which subtract the consumer's offset from the broker's, show its lag.
func offsetsOf(p *admin.QueueProgress) protocol.OffsetWrapper {
	consumed := int64(p.Max) - p.Lag
	return protocol.OffsetWrapper{
		BrokerOffset: int64(p.Max), ConsumerOffset: consumed, PullOffset: max(int64(p.Pulled), consumed), LastTimestamp: p.LastConsumed,
		CommittedAhead: int64(p.Consumed) - consumed,
	}
}

// GET_ALL_PRODUCER_INFO (328): the connected producers of all groups.
func allProducers(_ context.Context, r *request) *protocol.Command {
	body := protocol.ProducerTableInfo{Data: map[string][]protocol.ProducerInfo{}}
	for group, list := range r.b.Clients.AllProducers() {
		for _, p := range list {
			body.Data[group] = append(body.Data[group], protocol.ProducerInfo{
				ClientId: p.ID, Language: p.Language, LastUpdateTimestamp: p.Seen, Version: p.ShownVersion(), Origin: originOf(p.Client),
				RemoteIP: "/" + p.Peer.Addr().String(), // as Java writes addresses
			})
		}
	}
	return r.json(protocol.AppendJSON(nil, &body))
}

// QUERY_SUBSCRIPTION_BY_CONSUMER (345): what a group wants of a topic; no subscription when none of its members says.
func subscriptionOfGroup(_ context.Context, r *request) *protocol.Command {
	var h protocol.QuerySubscriptionByConsumerRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	body := protocol.QuerySubscriptionResponse{Group: h.Group, Topic: h.Topic}
	if s := r.b.Clients.SubscriptionOf(h.Group, h.Topic); s != nil {
		d := subscriptionData(s)
		body.SubscriptionData = &d
	}
	return r.json(protocol.AppendJSON(nil, &body))
}

// QUERY_CONSUME_TIME_SPAN (303): when the messages of a topic were stored, and those that a group has consumed.
func timeSpan(ctx context.Context, r *request) *protocol.Command {
	var h protocol.QueryConsumeTimeSpanRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	spans, err := r.admin().TimeSpans(ctx, h.Group, h.Topic)
	if err != nil {
		return r.fail(err)
	}
	body := protocol.QueryConsumeTimeSpanBody{ConsumeTimeSpanSet: []protocol.QueueTimeSpan{}}
	for _, s := range spans {
		body.ConsumeTimeSpanSet = append(body.ConsumeTimeSpanSet, protocol.QueueTimeSpan{
			MessageQueue: r.queue(h.Topic, s.Queue), DelayTime: s.Delay, MinTimeStamp: s.Oldest, MinTimeStampStr: clock(s.Oldest),
			MaxTimeStamp: s.Newest, MaxTimeStampStr: clock(s.Newest), ConsumeTimeStamp: s.Consumed, ConsumeTimeStampStr: clock(s.Consumed),
		})
	}
	return r.json(protocol.AppendJSON(nil, &body))
}

// clock writes a time in ms as RocketMQ does, in the server's zone.
func clock(ms int64) string {
	if ms < 0 {
		return ""
	}
	return time.UnixMilli(ms).Format("2006-01-02 15:04:05,000")
}

// QUERY_CONSUME_QUEUE (321): the index of a queue from an offset on, 1,000 entries at most.
func consumeQueue(ctx context.Context, r *request) *protocol.Command {
	var h protocol.QueryConsumeQueueRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	p, err := r.admin().Peek(ctx, h.Topic, h.QueueId, h.Index, h.Count, h.ConsumerGroup)
	if err != nil {
		return r.fail(err)
	}
	body := protocol.QueryConsumeQueueResponse{MinQueueIndex: int64(p.Min), MaxQueueIndex: int64(p.Max), QueueData: []protocol.ConsumeQueueData{}}
	for _, e := range p.Entries {
		body.QueueData = append(body.QueueData, protocol.ConsumeQueueData{
			PhysicOffset: int64(e.Position), PhysicSize: e.Size, TagsCode: int64(e.Tag), Eval: h.ConsumerGroup != "" && e.Matches,
		})
	}
	if p.Subscription != nil {
		d := subscriptionData(p.Subscription)
		body.SubscriptionData = &d
	}
	return r.json(protocol.AppendJSON(nil, &body))
}

// QUERY_CORRECTION_OFFSET (308): the smallest offsets of all groups in a topic, as far as a group has got there itself.
func correction(_ context.Context, r *request) *protocol.Command {
	var h protocol.QueryCorrectionOffsetRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	var without []string
	if h.FilterGroups != "" {
		without = strings.Split(h.FilterGroups, ",")
	}
	offsets, err := r.admin().Corrections(h.Topic, h.CompareGroup, without)
	if err != nil {
		return r.fail(err)
	}
	body := protocol.CorrectionOffsets{CorrectionOffsets: map[int32]int64{}}
	for id, at := range offsets {
		body.CorrectionOffsets[id] = int64(at)
	}
	return r.json(protocol.AppendJSON(nil, &body))
}

// GET_BROKER_HA_STATUS (907): the leader as a master, and its followers as slaves.
func haStatus(ctx context.Context, r *request) *protocol.Command {
	info := protocol.HARuntimeInfo{Master: true, MasterCommitLogMaxOffset: r.b.Info().LogMax, HaConnectionInfo: []protocol.HAConnectionInfo{}}
	if r.opts.Followers != nil {
		for _, f := range r.opts.Followers(ctx) {
			f.SlaveAckOffset = max(info.MasterCommitLogMaxOffset-f.Diff, 0)
			f.TransferFromWhere = f.SlaveAckOffset
			info.HaConnectionInfo = append(info.HaConnectionInfo, f)
			if f.InSync {
				info.InSyncSlaveNums++
			}
		}
	}
	return r.json(protocol.AppendJSON(nil, &info))
}
