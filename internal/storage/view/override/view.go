package override

import (
	"github.com/metaqio/metaq/internal/storage/catalog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// prefix of the view's keys in the store (part of the on-disk format), see package catalog.
const prefix = 's'

// View is the table of overrides.
type View struct {
	*catalog.Table[entry.Override, *entry.Override]
}

// New returns an empty table.
func New() *View {
	return &View{catalog.New[entry.Override](catalog.Definition[entry.Override]{
		What: "override", Prefix: prefix, Put: entry.KindPutOverride, Delete: entry.KindDeleteOverride,
		ParsePut: func(body []byte) (string, *entry.Override, error) {
			var p entry.PutOverride
			err := p.ParseBody(body)
			return p.Name, &p.Override, err
		},
		ParseDelete: func(body []byte) (string, error) {
			var d entry.DeleteOverride
			err := d.ParseBody(body)
			return d.Name, err
		},
		Equal: func(a, b *entry.Override) bool { return *a == *b },
	})}
}

// FoldCommand implements shard.CommandView.
func (v *View) FoldCommand(at shard.At, c entry.Raw) error { return v.Fold(at.Time, c) }
