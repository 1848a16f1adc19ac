package torture

import (
	"path"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/packed"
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
type backupPlace struct {
	*archive.Archive
	known bool // the cluster has the identity of these backups. A disaster may take that of a first one.
}

// backUpAndRestore requires that a restored log has each message at the place that was acknowledged before the backup began.
func backUpAndRestore(a *actor) {
	backups := stateOf[backupPlace](a)
	e := a.operation("")
	if !a.complete(e, func() error {
		if !backups.known {
			backups.Archive = &archive.Archive{Place: folders.Folder(vfs.NewMem(), "backups")}
		}
		_, err := backups.Create(a.ctx, archive.NewServer(anyNodeAPI{a}, 0, callTime))
		return err
	}) {
		return
	}
	backups.known = true
	restored, err := a.restoreNewest(backups.Archive)
	if err != nil {
		a.fail("backup", nil, "the backup cannot be restored: %v", err)
		return
	}
	a.inspect(func(c *checker) {
		for _, m := range a.messages {
			for _, at := range c.acknowledgedPlaces(m, e.start) {
				if !slices.Contains(restored[m.number], at) && m.topic.name != importedTopic && !c.expiredBefore(restored, m, at) {
					c.violate("backup", nil, []*message{m}, "%s was acknowledged before the backup, and is not restored at %s", m, at)
				}
			}
		}
	})
}

// expiredBefore reports whether retention may have deleted a message: then no earlier one of its queue is restored.
func (c *checker) expiredBefore(restored map[int][]place, m *message, at place) bool {
	return c.disturbed(0, forever, having(Expires)) && !slices.ContainsFunc(m.topic.messages, func(other *message) bool {
		return slices.ContainsFunc(restored[other.number], func(p place) bool { return p.sameQueue(at) && p.offset < at.offset })
	})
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
			for records := packed.NewReader(f.Payload); f.Count > 0; f.Count-- {
				var r wire.Record
				if err := records.Parse(&r); err != nil {
					return err
				}
				if string(r.Topic) == ballastTopic {
					continue
				}
				if m := a.identify(r.Body); m != nil && m.topic.name == string(r.Topic) {
					places[m.number] = append(places[m.number], place{shard.Name, int(r.QueueID), int64(r.QueueOffset)})
				}
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return places, nil
}
