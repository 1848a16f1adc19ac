package deferred

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/branches"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// BranchRef names an XA branch.
type BranchRef struct {
	Shard string `path:"shard"`
	XID   string `path:"xid" maxLength:"300"`
}

var branchesOp = manage.DefineRead("branches", func(_ context.Context, s manage.Shard, _ struct{}) ([]branches.Branch, error) {
	return s.Branches.List(), nil
})

// Branches lists the XA branches that are prepared, or decided by an operator, the oldest first.
func (m *Service) Branches(ctx context.Context, c *broker.Caller, p manage.Paging) (page manage.Page[branches.Branch], err error) {
	if err := m.manage.Admit(c, admission.View, admission.Producer.Any()); err != nil {
		return page, err
	}
	lists, missing, err := branchesOp.All(ctx, m.manage, c, struct{}{})
	all := slices.Concat(lists...)
	slices.SortFunc(all, func(a, b branches.Branch) int {
		return cmp.Or(a.Prepared.Compare(b.Prepared), cmp.Compare(a.Shard+" "+a.XID, b.Shard+" "+b.XID))
	})
	page = manage.PageOf(all, p, func(b branches.Branch) string {
		return fmt.Sprintf("%016d %s %s", b.Prepared.UnixMilli(), b.Shard, b.XID)
	})
	page.Missing = missing
	return page, err
}

// Branch returns one XA branch.
func (m *Service) Branch(ctx context.Context, c *broker.Caller, at BranchRef) (branches.Branch, error) {
	all, err := branchesOp.Admitted(ctx, m.manage, c, admission.View, admission.Producer.Any(), at.Shard, struct{}{})
	if i := slices.IndexFunc(all, func(b branches.Branch) bool { return b.XID == at.XID }); i >= 0 {
		return all[i], nil
	}
	return branches.Branch{}, cmp.Or(err, refusal.New(refusal.NoTransaction, "shard %s has no branch %s", at.Shard, at.XID))
}

var endBranchOp = manage.Define("end-branch",
	func(ctx context.Context, s manage.Shard, in manage.Named[entry.Decision]) (done struct{}, _ error) {
		return done, s.Branches.Intervene(ctx, s.Caller, in.Name, in.Request)
	})

// EndBranch is [branches.Service.Intervene].
func (m *Service) EndBranch(ctx context.Context, c *broker.Caller, at BranchRef, d entry.Decision) error {
	_, err := endBranchOp.Admitted(ctx, m.manage, c, admission.Intervene, admission.Producer.Any(), at.Shard,
		manage.Named[entry.Decision]{Name: at.XID, Request: d})
	return err
}
