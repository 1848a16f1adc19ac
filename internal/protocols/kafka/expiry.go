package kafka

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/protocols/kafka/coordinator"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// The coordinator deletes the groups with [entry.AttributeExpires] that are no longer used. A sweep asks the shards which of the unused
// groups have offsets. It then claims those that are still unused, so that their next join or commit waits until they are deleted.

const (
	sweepPeriod = time.Minute
	// emptyTime is how long a group without offsets outlasts its last member. With sweepPeriod, it stays below Kafka's ten minutes.
	emptyTime = 5 * time.Minute
	// sweepPause bounds the work that joins at max-groups can cause.
	sweepPause = 100 * time.Millisecond
	// groupsAtOnce is how many groups one log entry deletes.
	groupsAtOnce = 64
)

// expireGroups sweeps while this node leads the control shard.
func (s *Server) expireGroups(ctx context.Context) {
	for ctx.Err() == nil {
		l := s.catalog.Leader()
		if l.Here {
			s.expiry.forget(nil) // other coordinators have seen later uses
			s.sweepUntil(s.catalog.InTerm(ctx, l.Term), l.Changed)
			continue
		}
		select {
		case <-l.Changed:
		case <-ctx.Done():
		}
	}
}

func (s *Server) sweepUntil(ctx context.Context, termEnds <-chan struct{}) {
	tick := time.NewTicker(time.Second) // other protocols request no sweep at max-groups
	defer tick.Stop()
	for last := time.Now(); period.Sleep(ctx, sweepPause); {
		select {
		case <-tick.C:
		case <-s.expiry.sweepRequests():
		case <-termEnds:
			return
		case <-ctx.Done():
			return
		}
		w := sweep{Server: s, retention: s.opts.OffsetsRetention(), atLimit: s.opts.Manage.AtGroupLimit()}
		if w.regular = time.Since(last) >= w.withinRetention(sweepPeriod); w.regular {
			last = time.Now()
		}
		end := s.expiry.beginSweep()
		if err := w.run(ctx); err != nil && w.regular && ctx.Err() == nil {
			s.log.Info("the expiry of Kafka's groups is put off", "error", err)
		}
		end()
	}
}

// sweep is one search for groups that expire.
type sweep struct {
	*Server
	retention time.Duration // of offsets; 0 is for ever
	regular   bool          // it looks at all groups that have been unused for a while
	atLimit   bool          // groups without offsets expire at once
}

// unusedGroup is a group without members and requests.
type unusedGroup struct {
	name string
	id   uint64
	use  *groupUse
	last time.Time // of use, as the sweep has seen it
}

// withinRetention shortens a time to a quarter of a short retention.
func (w *sweep) withinRetention(d time.Duration) time.Duration {
	return min(d, cmp.Or(w.retention/4, d))
}

func (w *sweep) run(ctx context.Context) error {
	groups := w.coordinator.Load()
	if groups == nil || !w.regular && !w.atLimit || w.catalog.CheckFormat(entry.FormatStatedCommits) != nil { // an older node records no use
		return nil
	}
	unused, ids := w.findUnused(groups)
	w.expiry.forget(ids)
	if err := w.dropRows(ctx, ids); err != nil || len(unused) == 0 {
		return err
	}
	haveOffsets, err := w.opts.Manage.HaveOffsets(ctx, namesOf(unused))
	if err != nil {
		return err
	}
	empty, old, unstored := w.classify(unused, haveOffsets)
	if err := w.claim(empty, func(some []unusedGroup) error { return w.expire(ctx, some, false) }); err != nil {
		return err
	}
	if old, err = w.withoutHolders(ctx, old); err != nil {
		return err
	}
	if err := w.claim(old, func(some []unusedGroup) error { return w.expire(ctx, some, true) }); err != nil {
		return err
	}
	return w.claim(unstored, func(some []unusedGroup) error { return w.storeRows(ctx, some) })
}

// findUnused lists the groups whose offsets decide whether they expire now. ids has all groups that may ever expire.
func (w *sweep) findUnused(groups *coordinator.Coordinator) (unused []unusedGroup, ids map[string]uint64) {
	e, config, ids := &w.expiry, w.catalog.Config(), map[string]uint64{}
	needApproval := w.catalog.Controlled()
	for _, g := range w.catalog.Groups() {
		if !g.Expires() || needApproval || !config.MayCreateGroup(g.Name) { // its clients could not create it again
			continue
		}
		ids[g.Name] = g.ID
		hasMembers := len(groups.Describe(g.Name).Members) > 0
		row, hasRow := idleGroups.Get(w.opts.Records, g.Name)
		e.mu.Lock()
		u, isNew := e.of(g.Name)
		if isNew {
			u.stored = hasRow && row.Value.ID == g.ID
		}
		switch {
		case hasMembers || u.requests > 0:
			u.last, u.stored, u.hasOffsets = time.Now(), false, false
		case w.atLimit && !u.hasOffsets, w.regular && time.Since(u.last) >= w.withinRetention(emptyTime):
			unused = append(unused, unusedGroup{g.Name, g.ID, u, u.last})
		}
		e.mu.Unlock()
	}
	return unused, ids
}

// classify selects the groups without offsets, those whose retention has ended, and those whose last use has to be stored.
func (w *sweep) classify(unused []unusedGroup, haveOffsets []bool) (empty, old, unstored []unusedGroup) {
	for i, g := range unused {
		row, hasRow := idleGroups.Get(w.opts.Records, g.name)
		w.expiry.mu.Lock()
		g.use.hasOffsets = haveOffsets[i]
		stored := g.use.stored && hasRow
		w.expiry.mu.Unlock()
		switch idle := time.Since(g.last); {
		case !haveOffsets[i]:
			empty = append(empty, g)
		case w.retention == 0:
		case idle >= w.retention, stored && w.opts.Records.Past(row.Value.Since.Add(w.retention)):
			old = append(old, g)
		case !stored && idle >= w.withinRetention(emptyTime):
			unstored = append(unstored, g)
		}
	}
	return empty, old, unstored
}

// withoutHolders leaves out the groups for which messages stay, unless this coordinator has seen their whole retention pass. A stored time
// also passes while the clock is wrong, and while the data lie in a backup.
func (w *sweep) withoutHolders(ctx context.Context, old []unusedGroup) ([]unusedGroup, error) {
	doubted := func(g unusedGroup) bool { return time.Since(g.last) < w.retention }
	if !slices.ContainsFunc(old, doubted) {
		return old, nil
	}
	holding, err := w.opts.Manage.HoldingGroups(ctx, namesOf(old))
	return slices.DeleteFunc(old, func(g unusedGroup) bool { return doubted(g) && holding[g.name] }), err
}

// claim calls write for those groups that are still unused, and delays their joins and commits meanwhile.
func (w *sweep) claim(groups []unusedGroup, write func([]unusedGroup) error) error {
	e := &w.expiry
	for some := range slices.Chunk(groups, groupsAtOnce) {
		claim := make(chan struct{})
		e.mu.Lock()
		some = slices.DeleteFunc(some, func(g unusedGroup) bool { return g.use.requests > 0 || !g.use.last.Equal(g.last) })
		for _, g := range some {
			g.use.claim = claim
		}
		e.mu.Unlock()
		err := write(some)
		e.mu.Lock()
		for _, g := range some {
			g.use.claim = nil
		}
		e.mu.Unlock()
		close(claim)
		if err != nil {
			return err
		}
	}
	return nil
}

// expire deletes groups. Those without offsets are not audited, because a few programs can make more of them than the trail keeps.
func (w *sweep) expire(ctx context.Context, groups []unusedGroup, withOffsets bool) error {
	expired, err := w.opts.Manage.ExpireGroups(ctx, namesOf(groups), withOffsets)
	w.expiry.expired.Add(int64(len(expired)))
	switch {
	case len(expired) == 0:
	case withOffsets:
		w.log.Info("unused Kafka groups have expired with their offsets (kafka-offsets-retention)", "groups", expired, "retention", w.retention)
	default:
		w.log.Info("Kafka groups without members and offsets have expired", "groups", expired)
	}
	return err
}

func (w *sweep) storeRows(ctx context.Context, groups []unusedGroup) error {
	if err := w.opts.RequireFormat(ctx, entry.FormatStatedCommits); err != nil { // an older release would not delete the rows
		return err
	}
	var changes []records.Change
	for _, g := range groups {
		changes = append(changes, idleGroups.Put(g.name, idleGroup{g.id, w.opts.Records.Now().Add(-time.Since(g.last))}))
	}
	err := w.opts.Records.Write(ctx, changes...)
	w.expiry.mu.Lock()
	defer w.expiry.mu.Unlock()
	for _, g := range groups {
		g.use.stored = err == nil && g.use.last.Equal(g.last)
	}
	return err
}

// dropRows deletes the rows of the groups that are gone, or no longer expire.
func (w *sweep) dropRows(ctx context.Context, ids map[string]uint64) error {
	var changes []records.Change
	for row := range idleGroups.Ascend(w.opts.Records, "") {
		if id, ok := ids[row.Key]; !ok || id != row.Value.ID {
			changes = append(changes, idleGroups.Delete(row.Key))
		}
	}
	return w.opts.Records.WriteAll(ctx, changes...)
}

func namesOf(groups []unusedGroup) []string {
	list := make([]string, len(groups))
	for i, g := range groups {
		list[i] = g.name
	}
	return list
}
