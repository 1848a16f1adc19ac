package console

import (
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
		return v.trouble(err)
	}
	t := v.Table("Backup", "Made", "Place", "Size")
	t.Empty = v.Empty("No backup has been made.", "metaq backup create --to PLACE")
	if b := status.Newest; b != nil {
		t.Add(kit.Mono(b.ID), v.When(b.Time), kit.Text(b.Place), kit.Text(kit.Size(float64(b.Bytes))))
	}
	return v.Card("Newest backup", t)
}
