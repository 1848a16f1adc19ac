package torture

import (
	"cmp"
	"path"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/tools/archive"
	"github.com/metaqio/metaq/internal/tools/restore"
	wire "github.com/metaqio/metaq/message"
)

const backupName = "back up and restore"

func init() {
	register(feature{name: backupName, operate: backUpAndRestore})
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
			backups.Archive = &archive.Archive{Store: objectstore.Folder(vfs.NewMem(), "backups")}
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
	a.inspect(func(c *checker) { c.checkBackup(e, restored) })
}

// restoredLogs is what a restored backup has.
type restoredLogs struct {
	places map[int][]place // by the number of the message
	whole  map[string]bool // the shards whose logs have their first segment
}

// checkBackup allows for retention only at the beginning of a log: no message is restored that its shard had acknowledged earlier.
func (c *checker) checkBackup(backup *event, logs restoredLogs) {
	has := func(send *event) bool { return slices.Contains(logs.places[send.message.number], send.place) }
	oldest := map[string]time.Duration{}
	for _, e := range c.events {
		if e.kind == sent && has(e) && !c.displaced(e.message) { // a salvage stores a message late, and by chance at its former offset
			oldest[e.place.shard] = min(cmp.Or(oldest[e.place.shard], forever), e.end)
		}
	}
	for _, m := range c.messages {
		if m.topic.name != importedTopic {
			c.checkCopied("backup", backup, m, has, func(send *event) bool {
				return !logs.whole[send.place.shard] && m.events[0].start <= cmp.Or(oldest[send.place.shard], forever)
			})
		}
	}
}

func (a *actor) restoreNewest(backups *archive.Archive) (logs restoredLogs, _ error) {
	const folder = "/restored"
	plan, err := backups.Plan(a.ctx, "", time.Time{})
	if err != nil {
		return logs, err
	}
	disk, places, whole := vfs.NewMem(), map[int][]place{}, map[string]bool{}
	result, err := restore.Run(a.ctx, plan, restore.Options{Folder: folder, Disk: disk})
	if err != nil {
		return logs, err
	}
	for _, shard := range result.Shards {
		err := commitlog.Walk(path.Join(folder, shard.Name, "log"), disk, 0, func(_ string, f commitlog.Frame) error {
			whole[shard.Name] = whole[shard.Name] || int(f.Position) < a.options.SegmentBytes/2
			for records := packed.NewReader(f.Payload); f.Count > 0; f.Count-- {
				var r wire.Record
				if err := records.Parse(&r); err != nil {
					return err
				}
				if string(r.Topic) == ballastTopic {
					continue
				}
				if m := a.identifyRecord(&r); m != nil && m.topic.name == string(r.Topic) {
					places[m.number] = append(places[m.number], place{shard.Name, int(r.QueueID), int64(r.QueueOffset)})
				}
			}
			return nil
		})
		if err != nil {
			return logs, err
		}
	}
	return restoredLogs{places, whole}, nil
}
