package manage

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

// Holder is somebody for whom retention leaves messages of a topic.
type Holder struct {
	Topic        string `json:"topic"`
	Kind         string `json:"kind" enum:"group,queue,binding,dead-letters,unclaimed,retention" doc:"unclaimed: the topic keeps its messages and has no consumer. retention: the topic's own."`
	Name         string `json:"name,omitempty" doc:"Of the group, the queue or the binding."`
	Messages     int64  `json:"messages" doc:"From the oldest unfinished message of each queue on. Several holders may count the same one."`
	Bytes        int64  `json:"bytes" doc:"An estimate for one replica, before compression."`
	AbsentMillis int64  `json:"absent_ms,omitempty" doc:"For how long the messages have waited for a group without members or commits."`
	Lapsed       bool   `json:"lapsed,omitempty" doc:"The group has been absent for group-absence-time, and holds nothing until it returns."`
}

// key orders by powers of two, so that a holder that grows a little stays on its page.
func (h Holder) key() string {
	return fmt.Sprintf("%02d %s %s %s", 64-math.Ilogb(float64(h.Bytes+1)), h.Topic, h.Kind, h.Name)
}

// HolderQuery selects holders.
type HolderQuery struct {
	Paging
	Topic string `query:"topic" maxLength:"255" doc:"Default: all."`
}

var holdersOp = DefineRead("holders", func(_ context.Context, s Shard, topic string) ([]sample.Holder, error) {
	return s.Holding.Measure(topic).Holders, nil
})

// Holders lists for whom messages stay, over all shards, the largest first.
func (m *Service) Holders(ctx context.Context, c *broker.Caller, q HolderQuery) (page Page[Holder], _ error) {
	if err := m.Admit(c, admission.View, admission.Cluster.Any()); err != nil {
		return page, err
	}
	q.Topic = m.StoredTopic(q.Topic)
	if _, ok := m.catalog.CatalogTopic(q.Topic); q.Topic != "" && !ok {
		return page, NoTopic(q.Topic)
	}
	shards, missing, err := holdersOp.All(ctx, m, c, q.Topic)
	sums := map[Holder]Holder{}
	for _, h := range slices.Concat(shards...) {
		key := Holder{Topic: h.Topic, Kind: h.Kind, Name: h.Name, Lapsed: h.Lapsed}
		sum, known := sums[key]
		if !known {
			sum = key
		}
		sum.Messages, sum.Bytes, sum.AbsentMillis = sum.Messages+h.Messages, sum.Bytes+h.Bytes, max(sum.AbsentMillis, h.Absent.Milliseconds())
		sums[key] = sum
	}
	page = PageOf(slices.SortedFunc(maps.Values(sums), func(a, b Holder) int { return strings.Compare(a.key(), b.key()) }), q.Paging, Holder.key)
	page.Missing = missing
	return page, err
}

// HoldingGroups returns those of some groups for which messages stay in any shard. It is for the server itself.
func (m *Service) HoldingGroups(ctx context.Context, groups []string) (map[string]bool, error) {
	shards, missing, err := holdersOp.All(ctx, m, broker.ServerCaller(), "")
	holding := map[string]bool{}
	for _, h := range slices.Concat(shards...) {
		if h.Kind == sample.HeldByGroup && !h.Lapsed && slices.Contains(groups, h.Name) {
			holding[h.Name] = true
		}
	}
	return holding, RequireAll(missing, err)
}
