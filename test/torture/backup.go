package torture

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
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
	places   map[int][]place    // by the number of the message; in the log, or in the copies that outlive the log
	whole    map[string]bool    // the shards whose logs have their first segment
	archived map[string][]place // by topic: the first offset of each queue that the catalog of the archive lists
}

// checkBackup allows for retention only at the beginning of a log: no message is restored that its shard had acknowledged earlier.
// Retention does not excuse a message of a topic that is kept for ever. That has to be a retained copy, or in the catalog of the archive.
func (c *checker) checkBackup(backup *event, logs restoredLogs) {
	restored := func(send *event) bool { return slices.Contains(logs.places[send.message.number], send.place) }
	oldest := map[string]time.Duration{}
	for _, e := range c.events {
		// A retained copy is older than the log. A salvage stores a message late, and by chance at its former offset.
		if e.kind == sent && restored(e) && !e.message.topic.retained && !c.displaced(e.message) {
			oldest[e.place.shard] = min(cmp.Or(oldest[e.place.shard], forever), e.end)
		}
	}
	beforeLog := func(send *event) bool {
		return !logs.whole[send.place.shard] && send.message.events[0].start <= cmp.Or(oldest[send.place.shard], forever)
	}
	for _, m := range c.messages {
		if m.topic.name == importedTopic {
			continue
		}
		kept := m.topic.keptForEver() && !c.deletedBy(m.topic, backup.end)
		has := func(send *event) bool {
			return restored(send) || kept && beforeLog(send) && slices.ContainsFunc(logs.archived[m.topic.name], func(first place) bool {
				return first.shard == send.place.shard && first.queue == send.place.queue && first.offset <= send.place.offset
			})
		}
		c.checkCopied("backup", backup, m, has, func(send *event) bool { return !kept && beforeLog(send) })
	}
}

// deletedBy reports whether the deletion of a topic has begun by a time.
func (c *checker) deletedBy(t *topic, end time.Duration) bool {
	return slices.ContainsFunc(c.disturbances, func(e *event) bool { return e.note == "deletes "+t.path() && e.start >= t.born && e.start <= end })
}

func (a *actor) restoreNewest(backups *archive.Archive) (logs restoredLogs, _ error) {
	const folder = "/restored"
	plan, err := backups.Plan(a.ctx, "", time.Time{})
	if err != nil {
		return logs, err
	}
	disk := vfs.NewMem()
	result, err := restore.Run(a.ctx, plan, restore.Options{Folder: folder, Disk: disk})
	if err != nil {
		return logs, err
	}
	logs = restoredLogs{map[int][]place{}, map[string]bool{}, map[string][]place{}}
	for _, s := range result.Shards {
		options := shard.Options{FS: disk, Dir: path.Join(folder, s.Name), SegmentBytes: plan.Shards[0].SegmentBytes, RingBytes: int(plan.Shards[0].RingBytes)}
		err := a.readRestoredLog(s.Name, options, logs)
		if err == nil && !logs.whole[s.Name] {
			err = a.readKeptTopics(s.Name, options, logs)
		}
		if err != nil {
			return logs, fmt.Errorf("shard %s: %w", s.Name, err)
		}
	}
	return logs, nil
}

func (a *actor) readRestoredLog(name string, options shard.Options, logs restoredLogs) error {
	return commitlog.Walk(path.Join(options.Dir, "log"), options.FS, 0, func(_ string, f commitlog.Frame) error {
		logs.whole[name] = logs.whole[name] || int(f.Position) < a.options.SegmentBytes/2
		for records := packed.NewReader(f.Payload); f.Count > 0; f.Count-- {
			var r wire.Record
			if err := records.Parse(&r); err != nil {
				return err
			}
			a.addRestored(name, &r, logs)
		}
		return nil
	})
}

func (a *actor) addRestored(shard string, r *wire.Record, logs restoredLogs) {
	if string(r.Topic) == ballastTopic {
		return
	}
	if m := a.identifyRecord(r); m != nil && m.topic.name == string(r.Topic) {
		logs.places[m.number] = append(logs.places[m.number], place{shard, int(r.QueueID), int64(r.QueueOffset)})
	}
}

// readKeptTopics opens a restored shard, and adds what the shard has of the topics that outlive its log.
func (a *actor) readKeptTopics(name string, options shard.Options, logs restoredLogs) (err error) {
	retained := map[string]bool{} // by the name of a topic that is kept for ever; false: the topic is archived
	a.locked(func() {
		for _, m := range a.messages {
			if m.topic.keptForEver() {
				retained[m.topic.name] = m.topic.retained
			}
		}
	})
	if len(retained) == 0 {
		return nil
	}
	if err := shard.ForgetMembers(options); err != nil {
		return err
	}
	config := broker.Defaults()
	config.Name = name
	b, _, err := broker.Open(broker.Options{Shard: options, Config: config})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	for _, topic := range slices.Sorted(maps.Keys(retained)) {
		stored, _ := b.Topic(topic) // has no queues if the shard lacks the topic
		for id := range stored.ReadQueues {
			first, err := b.Bound(a.ctx, broker.ServerCaller(), topic, id, false)
			switch {
			case err != nil:
			case retained[topic]:
				err = a.readRetainedQueue(b, broker.QueueRead{QueueRef: broker.QueueRef{Topic: topic, TopicID: stored.ID, Queue: id}, Offset: first}, logs)
			default:
				logs.archived[topic] = append(logs.archived[topic], place{name, int(id), int64(first)})
			}
			if err != nil {
				return fmt.Errorf("queue %d of %s: %w", id, topic, err)
			}
		}
	}
	return nil
}

func (a *actor) readRetainedQueue(b *broker.Broker, read broker.QueueRead, logs restoredLogs) error {
	for read.MaxBytes = 1 << 20; ; {
		pages, err := b.Fetch(a.ctx, broker.ServerCaller(), &broker.FetchRequest{Reads: []broker.QueueRead{read}, MaxBytes: read.MaxBytes, Uncommitted: true})
		if err != nil {
			return err
		}
		page := pages[0]
		if page.Refusal != nil {
			return page.Refusal
		}
		for _, run := range page.Records {
			for records := packed.NewReader(run); len(records.Rest()) > 0; {
				var r wire.Record
				if err := records.Parse(&r); err != nil {
					return err
				}
				a.addRestored(b.Config().Name, &r, logs)
			}
		}
		if page.Next >= page.End {
			return nil
		}
		if page.Next == read.Offset {
			return fmt.Errorf("offset %d cannot be read", read.Offset)
		}
		read.Offset = page.Next
	}
}
