package archive

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// minUnusedAge spares the objects of a backup that another process is making.
const minUnusedAge = time.Hour

// Prune deletes the backups made before a time, except the newest, and then the objects that no remaining backup needs. It returns the
// number of deleted backups.
func (a *Archive) Prune(ctx context.Context, before time.Time) (deleted int, err error) {
	ids, err := a.IDs(ctx)
	if err != nil {
		return 0, err
	}
	for deleted < len(ids)-1 && ids[deleted] < before.UTC().Format(idLayout) {
		deleted++
	}
	needed := map[string]bool{} // false for an object that only deleted backups have
	for i, id := range ids {
		m, err := a.Read(ctx, id)
		if err != nil && i >= deleted {
			return 0, fmt.Errorf("nothing is deleted, because it is unknown what backup %s needs: %w", id, err)
		}
		m.flagObjects(needed, i >= deleted)
	}
	a.Unfinished(ctx).flagObjects(needed, true)
	for i, id := range ids[:deleted] {
		if err := a.Store.Delete(ctx, manifestName(id)); err != nil {
			return i, err
		}
	}
	files, err := a.Store.List(ctx, objectsDir)
	for _, f := range files {
		sha, _, _ := strings.Cut(strings.TrimPrefix(f.Name, objectsDir+"/"), ".") // a folder may have parts of interrupted writes
		need, known := needed[f.Name]
		if orphan := !known && digest.MatchString(sha) && time.Since(f.Modified) > minUnusedAge; err == nil && (orphan || known && !need) {
			err = a.Store.Delete(ctx, f.Name)
		}
	}
	return deleted, err
}

// flagObjects sets the map entry of each of the manifest's objects to value. The manifest may be nil.
func (m *Manifest) flagObjects(objects map[string]bool, value bool) {
	if m != nil {
		for o := range m.objects {
			objects[o.name()] = value
		}
	}
}
