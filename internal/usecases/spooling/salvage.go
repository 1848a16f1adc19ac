package spooling

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/broker/transfer/spooled"
)

// SalvagedMessages are the next messages of a spool file in the data folder of a stopped node.
type SalvagedMessages struct {
	Cluster  string    `json:"cluster" minLength:"1" maxLength:"64" doc:"The ID of the node's cluster."`
	Node     string    `json:"node" minLength:"1" maxLength:"300"`
	ID       string    `json:"id" pattern:"^[A-Z2-7]{1,64}$" doc:"Of the file."`
	Shard    string    `json:"shard" minLength:"1" maxLength:"255"`
	Began    time.Time `json:"began"`
	Kept     int64     `json:"kept" minimum:"0" maximum:"1099511627776" doc:"Messages in the file."`
	From     int64     `json:"from" minimum:"-1" maximum:"1099511627776" doc:"Nothing is stored unless the cluster has dealt with exactly so many; -1 only asks."`
	First    int64     `json:"first" minimum:"0" maximum:"1099511627776" doc:"The number of the first message. Those between from and first are lost."`
	Messages [][]byte  `json:"messages,omitempty" doc:"As the file has them."`
}

// Salvage delivers messages as their node would have, and returns the record of the file. It runs at the control shard's leader.
func (s *Service) Salvage(ctx context.Context, c *broker.Caller, m *SalvagedMessages) (done spooled.Spool, err error) {
	if err := s.catalog.Admit(c, admission.RecoverShard, admission.Shard.Any()); err != nil {
		return done, err
	}
	if !s.opts.Descends(m.Cluster) {
		return done, &refusal.Error{
			Reason: refusal.Conflict, Text: "the spool belongs to a foreign cluster",
			Next: "name a node of its own cluster, or of one that has taken over or was restored from that",
		}
	}
	file := spooled.Spool{ID: m.ID, Node: m.Node, Shard: m.Shard, Began: m.Began.UTC(), Kept: m.Kept, Salvaged: true}
	done, err = s.deliver(ctx, &spooled.Delivery{Spool: file, From: m.From, First: m.First, Messages: m.Messages})
	if err != nil || m.From < 0 || done.Next() < m.Kept {
		return done, err
	}
	return done, s.catalog.Audit.Record(ctx, c, audit.Change{Action: "salvage", Kind: "node", Name: m.Node, After: done})
}
