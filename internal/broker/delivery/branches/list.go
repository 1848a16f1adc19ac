package branches

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/branch"
	"github.com/metaqio/metaq/message"
)

// The states of a listed branch.
const (
	Prepared      = "prepared"
	Committed     = "committed"
	WasRolledBack = "rolled-back"
)

// Branch describes an XA branch for an operator.
type Branch struct {
	Shard    string    `json:"shard"`
	XID      string    `json:"xid" doc:"Format, global transaction ID and branch qualifier, the last two in hex."`
	State    string    `json:"state" enum:"prepared,committed,rolled-back" doc:"One that an operator has decided is listed until it is forgotten."`
	User     string    `json:"user,omitempty"`
	Prepared time.Time `json:"prepared"`
	Sends    int       `json:"sends"`
	Acks     int       `json:"acknowledgements"`
	Topics   []string  `json:"topics" doc:"Of its sends and acknowledgements."`
}

// all returns the branches, the oldest first.
func (s *Service) all() []*branch.Branch {
	s.src.Store.Shard.RLock()
	list := slices.Collect(s.src.View.All())
	s.src.Store.Shard.RUnlock()
	slices.SortFunc(list, func(a, b *branch.Branch) int { return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.XID, b.XID)) })
	return list
}

// List returns the branches, the oldest first.
func (s *Service) List() (list []Branch) {
	for _, b := range s.all() {
		list = append(list, Branch{
			Shard: s.src.Store.Config().Name, XID: b.XID, User: b.Owner, Prepared: time.UnixMilli(b.Time).UTC(), Sends: len(b.Messages), Acks: len(b.Leases),
			State: map[entry.Decision]string{0: Prepared, entry.Commit: Committed, entry.Rollback: WasRolledBack}[b.Heuristic], Topics: topicsOf(b),
		})
	}
	return list
}

func topicsOf(b *branch.Branch) []string {
	topics := []string{}
	for _, m := range b.Messages {
		var rec message.Record
		if _, err := rec.Parse(m); err == nil { // else its commit tells
			topics = append(topics, string(rec.Topic))
		}
	}
	for _, l := range b.Leases {
		topics = append(topics, l.Topic)
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// CheckUnused refuses the deletion of a topic on which a prepared branch works.
func (s *Service) CheckUnused(topic string) error {
	for _, b := range s.all() {
		if slices.Contains(topicsOf(b), topic) {
			return &refusal.Error{
				Reason: refusal.Conflict, Text: "topic " + topic + " has messages of the prepared XA branch " + b.XID + " on shard " + s.src.Store.Config().Name,
				Next: "wait for its transaction manager, or decide it with `metaq txn branch`",
			}
		}
	}
	return nil
}

// Recover returns the XIDs of the caller's branches.
func (s *Service) Recover(ctx context.Context, c *clients.Caller) ([]string, error) {
	if err := s.src.Store.Admit(&c.Identity, admission.Connect, admission.Client.Any()); err != nil {
		return nil, err
	}
	if err := s.src.Store.Do(ctx, &entry.AuditRecord{What: "recover XA branches", Actor: c.Actor()}); err != nil {
		return nil, err
	}
	all, xids := s.all(), []string{}
	s.src.Store.WithAdmission(func(state *admission.State) {
		for _, b := range all {
			if owns(state, c, b) {
				xids = append(xids, b.XID)
			}
		}
	})
	return xids, nil
}
