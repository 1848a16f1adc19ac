package server

import (
	"cmp"
	"context"
	"errors"
	"net"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/checklist"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

var checklistOp = leader.Op[struct{}, checklist.Node]{Name: "checklist"}

// openChecklist needs the services that it reads.
func (n *Server) openChecklist(catalog gateway.Catalog) {
	leader.Handle(n.router, checklistOp, func(context.Context, leader.Shard, struct{}) (checklist.Node, error) {
		return n.checklistFacts(catalog), nil
	})
	n.checklist = &checklist.Service{
		Manage: n.manage, Topology: n.topology, Access: n.access, Approval: n.approval, Alarms: n.alarms, Backups: n.backups,
		Nodes: func(ctx context.Context) []checklist.Node {
			if n.cluster == nil {
				return []checklist.Node{n.checklistFacts(catalog)}
			}
			nodes, _ := leader.Each(n.cluster.Members(), func(m noderecord.Member) (checklist.Node, error) { return n.askForChecklist(ctx, m), nil })
			return nodes
		},
	}
}

func (n *Server) checklistFacts(catalog gateway.Catalog) checklist.Node {
	s := n.settings().Settings
	_, key := catalog.KeyWith(s.InitialUser.Name, s.InitialUser.Secret)
	node := checklist.Node{Name: s.Shard, Settings: map[string]checklist.Setting{}, Now: time.Now(), InitialKeyWorks: key != ""}
	for _, t := range daemon.Table {
		if checklist.Needs(t.Name) {
			node.Settings[t.Name] = checklist.Setting{Value: t.Value(s), Reloadable: t.Reloadable}
		}
	}
	if host, _, _ := net.SplitHostPort(n.addresses.route(n.addresses.storeHost().Addr())); n.certificate.Lacks(host) {
		node.Uncertified = host
	}
	for _, l := range n.frontends.listeners {
		node.Users = manage.Distinct(append(node.Users, l.Users()...))
	}
	if err := n.auditCopies.Failure(); err != nil {
		node.AuditFailure = err.Error()
	}
	return node
}

func (n *Server) askForChecklist(ctx context.Context, m noderecord.Member) checklist.Node {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	asked := time.Now()
	node, err := checklistOp.Attempt(ctx, n.router, leader.Target{}, broker.Leader{ID: m.ID, Here: m.ID == n.cluster.Self().ID}, struct{}{})
	if err != nil {
		return checklist.Node{Name: m.Address, Error: cmp.Or(ctx.Err(), errors.Unwrap(err), err).Error()}
	}
	node.Name, node.Skew = m.Address, max(asked.Sub(node.Now), time.Until(node.Now), 0)
	return node
}
