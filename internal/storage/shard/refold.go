package shard

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/message"
)

// refold rebuilds the view store from the log and from the backup store, which reflects the log up to the position until.
//
// Views whose keys are in the backup store skip the entries before that position. All other views fold the whole remaining log. So does the
// queue index, which learns at that position where the queues without messages in the log end.
//
// Without a backup store, every view folds the remaining log, and topics are recreated for the messages that are found.
type refold struct {
	s     *Shard
	from  message.Position // the log begins there
	until message.Position // 0: nothing is remembered
	kept  message.Position // the records that views need are remembered up to there
	begun time.Time

	folders map[entry.Kind][]CommandView // of the shard, while only some views fold
	records []Watcher
	settled bool // they fold everything
	over    bool // so does the store: it counts

	saved   message.Position // of the last checkpoint
	told    time.Time        // of the last word about progress
	deleted map[string]bool  // topics, by what is left of the log
	found   map[string]int32 // topics that were made for their messages, and their queues
}

// rebuildViews rebuilds the view store and recovers the log. The messages are not affected, whatever the reason is.
func (s *Shard) rebuildViews(why error) (rec commitlog.Recovery, err error) {
	from := s.log.Start()
	s.opts.Log.Warn("the views are folded again from the log: messages are safe, and the start takes longer", "reason", why, "log_begins_at", int64(from),
		"segments", len(s.log.Segments()))
	r := &refold{s: s, from: from, begun: time.Now(), told: time.Now(), deleted: map[string]bool{}, found: map[string]int32{}}
	if err := r.quarantineStore(errors.Is(why, errForeignStore) && s.store != nil && s.store.Applied().Index == 0); err != nil {
		return rec, err
	}
	if !s.alone() && from > 0 {
		return r.restoreReplica(why)
	}
	if !s.alone() { // entries are folded as the others say that they count
		if err = s.openStore(); err == nil {
			err = s.loadAll()
		}
		if err != nil {
			return rec, fmt.Errorf("make the views anew: %w", err)
		}
		return s.openNode(kv.Applied{}, s.apply)
	}
	remembered := from > 0 || errors.Is(why, errForeignStore)
	if err = r.make(remembered); remembered && needsRefold(err) {
		if from > 0 && errors.Is(err, syscall.EIO) {
			return rec, s.unreadable(backupStoreDir, err)
		}
		s.opts.Log.Warn("the second copy of settings and offsets cannot be used", "error", err)
		if err = r.quarantineStore(true); err == nil {
			err = r.make(false)
		}
	}
	if err != nil {
		return rec, fmt.Errorf("make the views anew: %w", err)
	}
	at, err := r.base()
	if err != nil {
		return rec, err
	}
	if rec, err = s.openNode(at, r.apply); err != nil {
		return rec, err
	}
	return rec, r.end()
}

// quarantineStore closes the store and renames its folder. It deletes the folder instead if it is worthless, or the disk has no space for
// two stores.
func (r *refold) quarantineStore(worthless bool) error {
	s, fs, dir := r.s, r.s.opts.FS, r.s.viewsDir()
	for _, v := range s.views() {
		if v, ok := v.(Restorer); ok {
			v.Reset()
		}
	}
	if s.store != nil {
		if err := s.store.Close(); err != nil {
			s.opts.Log.Debug("close damaged views", "error", err)
		}
		s.store = nil
	}
	if _, err := fs.Stat(dir); err != nil {
		return nil
	}
	quarantined := dir + ".damaged"
	if total, free := s.DiskSize(); !worthless && (total == 0 || free > 2*sizeOf(fs, dir)) {
		if err := fs.RemoveAll(quarantined); err != nil {
			return fmt.Errorf("remove an older copy of damaged views: %w", err)
		}
		if fs.Rename(dir, quarantined) == nil {
			s.opts.Log.Info("the damaged views are kept for whoever wants to look at them; the folder may be removed", "folder", quarantined)
			return makeFolder(fs, dir)
		}
	}
	if err := fs.RemoveAll(dir); err != nil {
		return fmt.Errorf("remove damaged views: %w", err)
	}
	return makeFolder(fs, dir)
}

// make makes the new store, with what is remembered, and has the views load it.
func (r *refold) make(remembered bool) (err error) {
	s := r.s
	r.until = 0
	if err := s.createStore(); err != nil {
		return fmt.Errorf("%w: %w", errNewStore, err)
	}
	if remembered {
		if err := r.copyBackupStore(); err != nil {
			return err
		}
	}
	if err := s.loadAll(); err != nil {
		return err
	}
	s.opts.Queues.Refold()
	r.restrict()
	if r.until == 0 {
		return nil
	}
	return r.recall()
}

// errNewStore is a failure of the disk that says nothing about the backup store, so neither that store nor the replica is given up.
var errNewStore = errors.New("an empty view store cannot be written")

// createStore makes an empty view store that is marked as unfinished.
func (s *Shard) createStore() error {
	if err := s.openStore(); err != nil {
		return err
	}
	b := s.store.NewBatch()
	b.SetUnfinished(true)
	if err := s.store.CommitKept(b, 0); err != nil {
		return err
	}
	return s.store.Flush() // before anything else can be on the disk
}

// copyBackupStore copies the content of the backup store into the new store.
func (r *refold) copyBackupStore() (err error) {
	s := r.s
	if _, err := s.opts.FS.Stat(s.opts.FS.PathJoin(s.opts.Dir, backupStoreDir)); errors.Is(err, syscall.EIO) {
		return err
	} else if err != nil {
		return nil // nothing is
	}
	m, err := kv.Open(s.opts.FS, s.opts.FS.PathJoin(s.opts.Dir, backupStoreDir), s.opts.Log)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	at, ok, err := m.Reached()
	if err != nil || !ok {
		return err
	}
	if r.kept, err = m.Copied(); err != nil {
		return err
	}
	c := copier{s: s, to: s.store, batch: s.store.NewBatch()}
	if err := eachCopied(m.Reader, 0, r.from, c.keep); err != nil || c.err != nil {
		return errors.Join(err, c.err)
	}
	if err := s.copyKeys(m.Reader, c.batch); err != nil {
		return err
	}
	r.until = at.Position
	return s.store.CommitKept(c.batch, r.from)
}

// restrict lets only those views fold that have something to learn. If not all of it is remembered, that is all of them.
func (r *refold) restrict() {
	s := r.s
	r.folders, r.records = s.folders, s.records
	s.folders = map[entry.Kind][]CommandView{}
	all := r.until == 0 || r.hasUncoveredEntries()
	for kind, views := range r.folders {
		for _, v := range views {
			switch {
			case kind == entry.KindPlanObject && r.until == 0 && r.hasUncoveredEntries(): // later commands name series by numbers that are lost, so the objects would be deleted as orphans
			case kind == entry.KindTimerDone && !(r.until > 0 && r.hasUncoveredEntries()):
				s.folders[kind] = append(s.folders[kind], laterTimers{v, r.from})
			case all || r.learns(v):
				s.folders[kind] = append(s.folders[kind], v)
			}
		}
	}
	if all {
		return
	}
	s.records = nil
	for _, v := range r.records {
		if r.learns(v) {
			s.records = append(s.records, v)
		}
	}
}

// hasUncoveredEntries reports whether some entries are covered neither by the log nor by the backup store.
func (r *refold) hasUncoveredEntries() bool { return r.until < r.from }

// learns reports whether a view has to fold the entries before the position of the backup store.
func (r *refold) learns(v View) bool {
	known, ok := v.(Restorer)
	return v == View(r.s.opts.Queues) || !ok || len(known.Lasting()) == 0
}

// laterTimers skips what became of delayed messages from before the start of the log: of these, the views know those that still wait.
type laterTimers struct {
	CommandView
	start message.Position
}

// FoldCommand implements CommandView.
func (e laterTimers) FoldCommand(at At, c entry.Raw) error {
	var d entry.TimerDone
	if d.ParseBody(c.Body) == nil && d.Parked < e.start {
		return nil
	}
	return e.CommandView.FoldCommand(at, c)
}

// recall has views fold the records that were kept for them.
func (r *refold) recall() error {
	s := r.s
	var views []Recaller
	for _, v := range s.views() {
		if v, ok := v.(Recaller); ok {
			views = append(views, v)
		}
	}
	var failed error
	bytes := 0
	err := eachCopied(s.store.Reader, 0, r.from, func(owner uint64, pos message.Position, b []byte) bool {
		at, record := At{Position: pos}, &s.tail.record
		if err := at.parse(record, b); err != nil {
			s.passOverRecord(pos, err)
			return true
		}
		at.Time = record.StoreTime
		for _, v := range views {
			if owner == noOwner {
				failed = errors.Join(failed, v.Recall(at, record))
			} else if v, ok := v.(Retainer); ok {
				v.RecallRetained(owner, at, record)
			}
		}
		if bytes += len(b); int64(bytes) >= s.opts.CheckpointBytes && failed == nil {
			bytes, failed = 0, r.save(kv.Applied{})
		}
		return failed == nil
	})
	return errors.Join(err, failed)
}

// base returns the point just before the first entry of the log.
func (r *refold) base() (at kv.Applied, err error) {
	err = commitlog.Walk(r.s.logDir(), r.s.opts.FS, r.from, func(_ string, f commitlog.Frame) error {
		at = kv.Applied{Position: r.from, Index: f.Index - 1, Term: f.Term}
		return errFound
	})
	switch {
	case err != nil && !errors.Is(err, errFound):
		return at, fmt.Errorf("look for the first entry of the log: %w", err)
	case err == nil && r.from > 0: // it has none
		return at, &commitlog.CorruptError{File: r.s.logDir(), Position: r.from, Why: "the log has no entry from there on: put back a copy of the whole folder"}
	}
	return at, nil
}

// apply folds an entry of the log.
func (r *refold) apply(e raftlog.Entry) error {
	if r.over {
		return r.s.apply(e)
	}
	if !r.settled && r.until > 0 && !r.hasUncoveredEntries() && e.Position >= r.until {
		r.settle()
	}
	if r.hasUncoveredEntries() && e.Frame != nil && e.Kind == commitlog.KindMessages {
		if err := r.makeTopics(e.Frame); err != nil {
			return err
		}
	}
	if err := r.s.apply(e); err != nil {
		return err
	}
	at := e.Position + message.Position(e.Size)
	if now := time.Now(); now.Sub(r.told) > 10*time.Second {
		r.told = now
		segments := r.s.log.Segments()
		last := segments[len(segments)-1]
		r.s.opts.Log.Info("folding the views again", "position", int64(at), "percent", 100*int64(at-r.from)/max(1, int64(last.Start-r.from)+last.Size))
	}
	if int64(at-r.saved) < r.s.opts.CheckpointBytes {
		return nil
	}
	r.saved = at
	return r.save(kv.Applied{Position: at, Index: e.Index, Term: e.Term})
}

// settle is called at the position of the backup store. From there on, every view folds every entry.
func (r *refold) settle() {
	s := r.s
	s.state.Lock()
	defer s.state.Unlock()
	s.opts.Queues.Settle(max(r.until, r.from))
	s.folders, s.records = r.folders, r.records
	r.settled = true
}

// truncate is settle for a log that is too short: the views forget the records that are remembered behind the end of the log.
func (r *refold) truncate() {
	s := r.s
	s.opts.Log.Warn("the log has lost its end: the messages that were there are gone, also delayed, half and popped ones. Settings and offsets stay, "+
		"and queues go on behind the offsets that they had given", "log_ends_at", int64(s.Applied()), "ended_at", int64(r.until))
	r.until = s.Applied()
	r.settle()
	s.state.Lock()
	defer s.state.Unlock()
	for _, v := range s.views() {
		if v, ok := v.(Truncater); ok {
			v.Truncate(r.until)
		}
	}
}

// save puts what the views have into the store, so that memory does not grow with the log. None of it counts before the end.
func (r *refold) save(at kv.Applied) error {
	s := r.s
	s.state.Lock()
	defer s.state.Unlock()
	b := s.store.NewBatch()
	var done []func()
	for _, v := range s.views() {
		w, d := v.Checkpoint()
		w(b)
		done = append(done, d)
	}
	if err := s.store.Commit(b, at); err != nil {
		return err
	}
	for _, d := range done {
		d()
	}
	return nil
}

// end writes the checkpoint that makes the store count.
func (r *refold) end() error {
	s := r.s
	short := r.until > s.Applied()
	if short {
		r.truncate()
	} else if !r.settled {
		r.settle()
	}
	r.over = true
	at := kv.Applied{Position: s.Applied(), Index: s.checkpoint.index, Term: s.checkpoint.term}
	if at.Index > 0 {
		if err := r.save(at); err != nil {
			return err
		}
		if short {
			if err := s.copyLasting(r.from); err != nil { // else a later start might believe what it says of those positions
				return fmt.Errorf("renew the second copy of settings and offsets: %w", err)
			}
		}
		write := s.writeCheckpoint
		if !s.alone() { // the log is not recovered yet, but an earlier checkpoint has synced it up to this position
			write = s.storeCheckpoint
		}
		if err := write(at, []func(*kv.Batch){func(b *kv.Batch) { b.SetUnfinished(false) }}); err != nil {
			return err
		}
		s.checkpoint.at.Store(int64(at.Position))
		s.checkpoint.started = at.Position
	}
	r.report()
	return nil
}

// report says what could not be restored.
func (r *refold) report() {
	log, took := r.s.opts.Log, time.Since(r.begun).Round(time.Millisecond)
	switch {
	case !r.hasUncoveredEntries() && r.kept < r.from:
		log.Warn("the views are folded again. Delayed, half and popped messages that were stored between two positions of the log are missing",
			"took", took, "from", int64(r.kept), "to", int64(r.from))
	case !r.hasUncoveredEntries():
		log.Info("the views are folded again, and nothing of them is missing", "took", took)
	case r.until > 0:
		log.Warn("the views are folded again. Settings and offsets that were changed between two positions of the log, and not since, may be as they were "+
			"at the first. Delayed, half and popped messages that were stored between them are missing, and so are the archive's objects "+
			"of that time (metaq archive recover brings them back)", "took", took, "from", int64(min(r.until, r.kept)), "to", int64(r.from))
	default:
		var topics []string
		for name, queues := range r.found {
			topics = append(topics, fmt.Sprintf("%s (%d)", name, queues))
		}
		slices.Sort(topics)
		log.Warn("the views are folded again from a log without its beginning, and there was no second copy of what stood there. The messages in the log are safe. Missing may be: "+
			"the catalog of the archive (metaq archive recover brings it back), offsets of consumers that are not connected, settings of topics and groups, and delayed, half and popped messages from before the start of the log. "+
			"Compare with: metaq topic list, metaq group list", "took", took, "log_begins_at", int64(r.from), "topics_made_again", strings.Join(topics, ", "))
	}
}

// makeTopics makes the topics that messages of a frame belong to and nobody has put, in what is left of the log.
func (r *refold) makeTopics(f *commitlog.Frame) error {
	n := f.Seen.(*parsedFrame)
	var topic []byte
	topics := n.topics
	for i := range n.msgs {
		m := &n.msgs[i]
		if m.another {
			topic, topics = topics[0], topics[1:]
		}
		if r.s.opts.Queues.Target(topic, m.queueID) != nil || r.deleted[string(topic)] || m.queueID < 0 {
			continue
		}
		queues := max(r.found[string(topic)], m.queueID+1)
		r.found[string(topic)] = queues
		put := entry.Append(nil, &entry.PutTopic{Topic: entry.Topic{Name: string(topic), ReadQueues: queues, WriteQueues: queues, Perm: 6}, Actor: entry.ActorStart})
		r.s.state.Lock()
		_, _, err := r.s.foldCommands(At{Index: f.Index, Time: f.Time, Position: f.Position}, put)
		r.s.state.Unlock()
		if err != nil {
			return err
		}
	}
	commands := entry.NewReader(n.rest)
	for c, ok := commands.Next(); ok && n.err == nil; c, ok = commands.Next() {
		var d entry.DeleteTopic
		if c.Kind == entry.KindDeleteTopic && d.ParseBody(c.Body) == nil {
			r.deleted[d.Name] = true
		}
	}
	return nil
}
