package torture

import (
	"context"
	"path"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	folders "github.com/metaqio/metaq/internal/base/place"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/tools/archive"
	"github.com/metaqio/metaq/internal/tools/restore"
	wire "github.com/metaqio/metaq/message"
)

func init() {
	register(feature{name: "back up and restore", operate: backUpAndRestore})
}

// backupPlace keeps an actor's backups, so that all but the first are incremental.
type backupPlace struct{ *archive.Archive }

// anyNodeAPI makes each request at another node.
type anyNodeAPI struct{ *actor }

func (a anyNodeAPI) Do(ctx context.Context, method, route string, in, out any) error {
	return a.api().Do(ctx, method, route, in, out)
}

// backUpAndRestore requires that a restored log has each message at the place that was acknowledged before the backup began.
func backUpAndRestore(a *actor) {
	backups := stateOf[backupPlace](a)
	if backups.Archive == nil {
		backups.Archive, a.user = &archive.Archive{Place: folders.Folder(vfs.NewMem(), "backups")}, administrator
	}
	e := a.operation("")
	if !a.complete(e, func() error {
		_, err := backups.Create(a.ctx, archive.NewServer(anyNodeAPI{a}, 0, callTime))
		return err
	}) {
		return
	}
	restored, err := a.restoreNewest(backups.Archive)
	if err != nil {
		a.fail("backup", nil, "the backup cannot be restored: %v", err)
		return
	}
	var missing []violation
	a.locked(func() {
		c := &checker{history: a.history}
		for _, m := range a.messages {
			for _, send := range m.find(sent, nil, succeeded) {
				if send.end < e.start && send.place.known() && !slices.Contains(restored[m.number], send.place) && !c.removed(m, send.place.shard) {
					c.violate("backup", nil, []*message{m}, "%s was acknowledged before the backup, and is not restored at %s", m, send.place)
				}
			}
		}
		missing = c.violations
	})
	if missing != nil {
		a.abort(missing...)
	}
}

// restoreNewest returns the places of the messages in the restored logs, by number.
func (a *actor) restoreNewest(backups *archive.Archive) (map[int][]place, error) {
	const folder = "/restored"
	plan, err := backups.Plan(a.ctx, "", time.Time{})
	if err != nil {
		return nil, err
	}
	disk, places := vfs.NewMem(), map[int][]place{}
	result, err := restore.Run(a.ctx, plan, restore.Options{Folder: folder, Disk: disk})
	if err != nil {
		return nil, err
	}
	for _, shard := range result.Shards {
		err := commitlog.Walk(path.Join(folder, shard.Name, "log"), disk, 0, func(_ string, f commitlog.Frame) error {
			for rest := f.Payload; f.Count > 0; f.Count-- {
				var r wire.Record
				size, err := r.Parse(rest)
				if err != nil {
					return err
				}
				if m := a.identify(r.Body); m != nil && m.topic.name == string(r.Topic) {
					places[m.number] = append(places[m.number], place{shard.Name, int(r.QueueID), int64(r.QueueOffset)})
				}
				rest = rest[size:]
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return places, nil
}
