package console

import (
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/branches"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/deferred"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

var branchStates = map[string]kit.Phrase{
	branches.Prepared: "Prepared", branches.Committed: "Committed by an operator", branches.WasRolledBack: "Rolled back by an operator",
}

// branchTable lists the oldest XA branches; nil if there are none.
func (v *view) branchTable() (ui.Block, error) {
	list, err := v.Deferred.Branches(v.ctx, v.caller, manage.Paging{Limit: kit.PageRows})
	if err != nil || len(list.Items) == 0 {
		return nil, err
	}
	t := v.Table("XID", "State", "Topics", "Prepared at", "Actions")
	for _, b := range list.Items {
		address := at("branches", b.Shard, b.XID)
		buttons := kit.Buttons(v.button(admission.Intervene, "", "Commit", address+"/commit"), v.button(admission.Intervene, ui.Bad, "Roll back", address+"/rollback"))
		if b.State != branches.Prepared {
			buttons = kit.Buttons(v.button(admission.Intervene, "", "Forget", address+"/forget"))
		}
		t.Add(kit.Mono(ui.Clip(previewBytes, b.XID)).WithNote(strings.TrimSpace(b.Shard+" "+b.User)), kit.Text(v.T(branchStates[b.State])),
			kit.Text(strings.Join(shownTopics(b.Topics), ", ")).WithNote(v.T("%s sent, %s acknowledged", kit.Count(b.Sends), kit.Count(b.Acks))), v.When(b.Prepared), buttons)
	}
	t.Summary = v.LeftOut(list.Total - len(list.Items))
	return v.Card("XA branches", t), nil
}

func (v *view) commitBranch() (*action, error) {
	return v.endBranch(entry.Commit, "Commit", "Delivers the branch's messages, and acknowledges those that it has received. Check first that the transaction's other branches were committed.")
}

func (v *view) rollBackBranch() (*action, error) {
	return v.endBranch(entry.Rollback, "Roll back", "Drops the branch's messages; those that it has received come again. Check first that the transaction's other branches were rolled back.")
}

func (v *view) forgetBranch() (*action, error) {
	return v.endBranch(0, "Forget", "Removes the branch from the list. Its transaction manager will not learn of the decision.")
}

func (v *view) endBranch(d entry.Decision, title, effect kit.Phrase) (*action, error) {
	ref := deferred.BranchRef{Shard: v.r.PathValue("shard"), XID: v.r.PathValue("xid")}
	b, err := v.Deferred.Branch(v.ctx, v.caller, ref)
	return &action{
		title: v.T(title), subject: b.XID, back: at("transactions"), danger: true, effect: v.T(effect), undo: v.T("This cannot be undone."),
		do: func() error { return v.Deferred.EndBranch(v.ctx, v.caller, ref, d) },
	}, err
}
