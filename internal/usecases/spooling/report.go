package spooling

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/transfer/spooled"
	"github.com/metaqio/metaq/internal/leader"
)

// Report is what the nodes have spooled.
type Report struct {
	Partitions []Partition `json:"partitions" doc:"The newest first."`
	Unreported []string    `json:"unreported" doc:"Nodes that did not answer. They may have messages that the report lacks."`
	Missing    []string    `json:"missing" doc:"Shards whose leader did not answer. What they have received is not counted."`
	Discarded  []Discarded `json:"discarded,omitempty" doc:"Nodes that were removed with their spools in the last 30 days."`
}

// Partition is a period without a reachable leader, with the spools that had messages during that period.
type Partition struct {
	Began     time.Time       `json:"began" doc:"When the first message was kept."`
	Ended     time.Time       `json:"ended,omitzero" doc:"When the last one reached a leader; absent while some wait."`
	Nodes     []string        `json:"nodes"`
	Kept      int64           `json:"kept"`
	Delivered int64           `json:"delivered"`
	Refused   int64           `json:"refused"`
	Lost      int64           `json:"lost"`
	Waiting   int64           `json:"waiting"`
	Spools    []spooled.Spool `json:"spools"`
}

// Refusals lists the causes of its spools, each once.
func (p *Partition) Refusals() (all []string) {
	for _, s := range p.Spools {
		all = append(all, s.Refusals...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// answerTime is how long a report waits for a node or a leader.
const answerTime = 2 * time.Second

var (
	filesOp   = leader.Op[struct{}, []spooled.Spool]{Name: "spool-files", Repeatable: true}
	recordsOp = leader.Op[struct{}, []spooled.Spool]{Name: "spool-records", Repeatable: true}
)

func (s *Service) handleReports() {
	leader.Handle(s.router, filesOp, func(context.Context, leader.Shard, struct{}) (list []spooled.Spool, _ error) {
		for _, f := range s.opts.Spool.Files() {
			if f.Messages > 0 {
				list = append(list, describe(f, s.opts.Self))
			}
		}
		return list, nil
	})
	leader.Handle(s.router, recordsOp, func(_ context.Context, at leader.Shard, _ struct{}) ([]spooled.Spool, error) {
		return at.Spooled.Spools(), nil
	})
}

// Report asks all nodes and all leaders. It works without a leader too.
func (s *Service) Report(ctx context.Context, c *broker.Caller) (r Report, err error) {
	if err := s.catalog.Admit(c, admission.View, admission.Cluster.Any()); err != nil || !s.router.Clustered() {
		return r, err
	}
	byID := map[string]spooled.Spool{}
	collect := func(names []string, ask func(context.Context, string) ([]spooled.Spool, error)) (silent []string) {
		ctx, cancel := context.WithTimeout(ctx, answerTime)
		defer cancel()
		lists, errs := leader.Each(names, func(name string) ([]spooled.Spool, error) { return ask(ctx, name) })
		for i, list := range lists {
			if errs[i] != nil {
				silent = append(silent, names[i])
			}
			for _, one := range list {
				if known := byID[one.ID]; one.Next() >= known.Next() { // the control shard may have an older record too
					byID[one.ID] = one
				}
			}
		}
		return silent
	}
	nodes, shards := s.opts.Nodes(), s.router.Shards()
	// The nodes come first: a file that is removed meanwhile has its record by then.
	r.Unreported = collect(slices.Sorted(maps.Keys(nodes)), func(ctx context.Context, node string) ([]spooled.Spool, error) {
		return s.filesOf(ctx, node, nodes[node])
	})
	r.Missing = collect(shards, func(ctx context.Context, shard string) ([]spooled.Spool, error) {
		if s.CutOff(shard) {
			return nil, leader.NotSent(nil)
		}
		return recordsOp.Call(ctx, s.router, leader.Target{Shard: shard, Identity: admission.ServerIdentity()}, struct{}{})
	})
	r.Partitions, r.Discarded = partitions(slices.Collect(maps.Values(byID))), s.discarded()
	return r, nil
}

// filesOf asks a node for its files. The ID is 0 for a node that is not heard.
func (s *Service) filesOf(ctx context.Context, node string, id uint64) ([]spooled.Spool, error) {
	if id == 0 && node != s.opts.Self {
		return nil, leader.NotSent(nil)
	}
	return filesOp.Attempt(ctx, s.router, leader.Target{}, broker.Leader{ID: id, Here: node == s.opts.Self}, struct{}{})
}

// partitionGap is the minimum time between two periods that are reported as separate partitions.
const partitionGap = 2 * time.Second

// partitions groups spools whose times overlap.
func partitions(spools []spooled.Spool) (list []Partition) {
	slices.SortFunc(spools, func(a, b spooled.Spool) int { return cmp.Or(a.Began.Compare(b.Began), cmp.Compare(a.ID, b.ID)) })
	for _, one := range spools {
		if n := len(list) - 1; n < 0 || list[n].Waiting == 0 && one.Began.Sub(list[n].Ended) > partitionGap {
			list = append(list, Partition{Began: one.Began})
		}
		list[len(list)-1].add(one)
	}
	slices.Reverse(list)
	return list
}

func (p *Partition) add(s spooled.Spool) {
	p.Kept, p.Delivered, p.Refused, p.Lost = p.Kept+s.Kept, p.Delivered+s.Delivered, p.Refused+s.Refused, p.Lost+s.Lost
	p.Spools, p.Waiting = append(p.Spools, s), p.Waiting+s.Kept-s.Next()
	if i, found := slices.BinarySearch(p.Nodes, s.Node); !found {
		p.Nodes = slices.Insert(p.Nodes, i, s.Node)
	}
	if p.Waiting > 0 {
		p.Ended = time.Time{}
	} else if s.Updated.After(p.Ended) {
		p.Ended = s.Updated
	}
}
