package console

import (
	"strings"

	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// backups is the card of the newest backup.
func (v *view) backups() ui.Block {
	if v.Backups == nil {
		return nil
	}
	status, err := v.Backups.Status(v.caller)
	if err != nil {
		return v.errorBlock(err)
	}
	t := v.Table("Backup", "Made", "Place", "Size")
	t.Empty = v.Empty("No backup has been made.", "metaq backup create --to PLACE")
	if b := status.Newest; b != nil {
		t.Add(kit.Mono(b.ID), v.When(b.Time), kit.Text(b.Place), kit.Text(kit.Size(float64(b.Bytes))))
	}
	return v.Card("Newest backup", t)
}

// restoredNotice returns a notice that the cluster was restored from a backup, and which functions are blocked.
func (v *view) restoredNotice() ui.Block {
	if v.Backups == nil {
		return nil
	}
	status, _ := v.Backups.Status(v.caller) // the card shows the error
	r := status.Restored
	if !r.AwaitsRelease() {
		return nil
	}
	facts := ui.Facts{v.Fact("Backup", kit.Mono(r.Backup)), v.Fact("Missing after", kit.Text(kit.Stamp(r.At)))}
	for _, i := range r.Imports {
		facts = append(facts, v.Fact("Import on hold", kit.Text(i.Shard).WithNote(v.T("Not registered with %s", strings.Join(i.Nameservers, ", ")))))
	}
	return ui.Notice{
		Tone: ui.Warn, Title: v.T("This is a restored copy."), Text: v.T("Its alarms are marked as those of a copy. Release it if it replaces the original."),
		Facts: append(facts, v.Fact("Next step", kit.Mono("metaq backup release"))),
	}
}
