package sim

import (
	"context"
	"path"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	folders "github.com/metaqio/metaq/internal/base/place"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/tools/archive"
	"github.com/metaqio/metaq/internal/tools/restore"
	"github.com/metaqio/metaq/message"
)

// anyNode makes each request of the HTTP API at another node, as the first user.
type anyNode struct{ w *world }

func (a anyNode) Do(ctx context.Context, method, route string, in, out any) error {
	return a.w.apiAt(pick(a.w, a.w.nodes...)).Do(ctx, method, route, in, out)
}

// playBackup makes backups in one place, while a leader crashes during each.
func (w *world) playBackup() {
	backups := &archive.Archive{Place: folders.Folder(vfs.NewMem(), "backups")}
	for range 3 {
		leader, begun := pick(w, w.leaders()...), w.now()
		var crashing sync.WaitGroup
		crashing.Go(func() {
			sleep(w.between(0, time.Second))
			w.logf("FAULT crash of %s", leader.ip)
			w.outage(leader, leader.crash)
		})
		w.await(patience, func() error {
			_, err := backups.Create(context.Background(), archive.NewServer(anyNode{w}, 512<<10, 5*time.Second))
			w.logf("BACKUP %v", err)
			return err
		})
		crashing.Wait()
		w.recover()
		disk := vfs.NewMem()
		for _, s := range must(restore.Run(context.Background(), must(backups.Plan(context.Background(), "", time.Time{})), restore.Options{Folder: folder, Disk: disk})).Shards {
			w.auditRestored(disk, s.Name, begun)
		}
	}
}

// auditRestored requires the messages that were acknowledged before a time, from the oldest of each queue that retention has left.
func (w *world) auditRestored(disk vfs.FS, shard string, before time.Duration) {
	type name struct {
		topic string
		id    int32
	}
	bodies, first := map[name]map[int]string{}, map[name]int{}
	check(commitlog.Walk(path.Join(folder, shard, "log"), disk, 0, func(_ string, f commitlog.Frame) error {
		for rest := f.Payload; f.Count > 0; f.Count-- {
			var r message.Record
			rest = rest[must(r.Parse(rest)):]
			q := name{string(r.Topic), r.QueueID}
			if bodies[q] == nil {
				bodies[q], first[q] = map[int]string{}, int(r.QueueOffset)
			}
			bodies[q][int(r.QueueOffset)] = string(r.Body)
		}
		return nil
	}))
	checked := w.Checked["backup"]
	for _, s := range w.ledger.sends {
		if s.kind != "message" || s.queue.shard != shard || s.acked == 0 || s.acked >= before {
			continue
		}
		if q := (name{s.queue.topic, s.queue.id}); bodies[q] != nil && s.offset >= first[q] {
			if w.Checked["backup"]++; bodies[q][s.offset] != string(s.body()) {
				w.violate("backup", "%s was acknowledged before the backup, and is not restored", s)
			}
		}
	}
	w.logf("RESTORED %d messages of %s", w.Checked["backup"]-checked, shard)
}
