package broker

import (
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// CatalogSyncActor is the actor that the log records for the changes of a CatalogSync.
const CatalogSyncActor = "control shard"

// A CatalogSync retries after syncRetry if it fails. While it waits for a log position, it polls at least every reachPeriod.
const syncRetry, reachPeriod = 100 * time.Millisecond, 25 * time.Millisecond

// CatalogSync copies topics, groups, pop modes and [records.Shared] to a shard's leader, from the control shard's replica on the same node.
// It writes the difference between the two, so the next leader completes an interrupted copy. It deletes only what a tombstone names. It
// compares everything once per term and after a deletion, and otherwise only the rows that the control shard's journal lists.
type CatalogSync struct {
	control, b *Broker
	fence      func(context.Context) (message.Position, error)

	busy     chan struct{} // a lock, held during a copy; guards the following
	fenced   uint64        // the last term in which control was known to have all that earlier leaders may have copied
	compared uint64        // the last term in which a copy succeeded
	next     int64         // the first change in control's journal that this copy did not cover
}

// NewCatalogSync makes the CatalogSync of a broker that does not lead yet. fence calls [Broker.Fence] of the control shard's leader.
func NewCatalogSync(control, b *Broker, fence func(context.Context) (message.Position, error)) *CatalogSync {
	b.retention.ChosenPartitions = control.chosenPartitions
	return &CatalogSync{control: control, b: b, fence: fence, busy: make(chan struct{}, 1)}
}

// Fence returns a log position after all committed entries. It writes an entry that changes nothing, which fails on a deposed leader.
func (b *Broker) Fence(ctx context.Context) (message.Position, error) {
	err := b.Records.Write(ctx, records.Table[bool](registry.Tombstones).Delete("fence"))
	return b.Shard().Applied(), err
}

// Sync returns when the shard has copied the control shard's catalog as of a log position, or later.
func (m *CatalogSync) Sync(ctx context.Context, at message.Position) error {
	if err := m.control.AwaitApplied(ctx, at); err != nil {
		return err
	}
	select {
	case m.busy <- struct{}{}:
		defer func() { <-m.busy }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	term := m.b.Shard().LeadingTerm()
	from, to := m.snapshots(term)
	if m.fenced != term && from.differs(to) {
		at, err := m.fence(ctx)
		if err == nil {
			err = m.control.AwaitApplied(ctx, at)
		}
		if err != nil {
			return err
		}
		m.fenced = term
		from, to = m.snapshots(term)
	}
	if err := m.copy(m.b.store.InTerm(ctx, term), from, to); err != nil {
		m.compared = 0
		return err
	}
	m.compared, m.next = term, from.journalEnd
	return nil
}

// snapshots returns the rows that may differ, as the control shard and this shard have them.
func (m *CatalogSync) snapshots(term uint64) (from, to *catalog) {
	own, st := m.b.Config().Name, m.control.store
	st.Shard.RLock()
	changes, complete := st.Journal.Since(m.next)
	whole := !complete || term == 0 || m.compared != term || slices.ContainsFunc(changes, func(c store.Change) bool {
		return c.Kind == entry.KindPutRecord && c.Scope == registry.Tombstones && st.Records.Table(c.Scope).Get([]byte(c.Name)) != nil
	})
	if whole {
		changes = m.control.allRows()
	}
	from = m.control.catalog(changes, own)
	st.Shard.RUnlock()

	m.b.store.Shard.RLock()
	defer m.b.store.Shard.RUnlock()
	if whole {
		changes = m.b.allRows()
	}
	return from, m.b.catalog(changes, own)
}

// AwaitApplied waits until this replica has applied the log up to a position.
func (b *Broker) AwaitApplied(ctx context.Context, at message.Position) error {
	for wait := time.Millisecond; b.Shard().Applied() < at; wait = min(2*wait, reachPeriod) {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(wait):
		}
	}
	return nil
}

// copy applies deletions, then stores the tombstones, and only then creates. In this order a repeated copy deletes nothing new.
func (m *CatalogSync) copy(ctx context.Context, from, to *catalog) error {
	own, deleted := m.b.Config().Name, false
	for key := range from.tables[registry.Tombstones] {
		if t := registry.ParseTombstone(key); to.tables[registry.Tombstones][key] == "" && (t.Shard == "" || t.Shard == own) {
			if err := m.delete(ctx, t); err != nil {
				return err
			}
			deleted = true
		}
	}
	if err := m.b.Records.WriteAll(ctx, from.recordChanges(to)...); err != nil {
		return err
	}
	if deleted {
		m.b.store.Shard.RLock()
		to = m.b.catalog(m.b.allRows(), own)
		m.b.store.Shard.RUnlock()
	}
	return m.b.store.CopyAll(ctx, from.missingIn(to)...)
}

func (m *CatalogSync) delete(ctx context.Context, t registry.Tombstone) error {
	admin := m.b.Admin(&Caller{Identity: Identity{Protocol: CatalogSyncActor}})
	if t.Kind != registry.DeletedTopic {
		return admin.DeleteGroup(ctx, t.Name, t.Kind == registry.DeletedOffsets)
	}
	if _, ok := m.b.Topic(t.Name); ok {
		return admin.DeleteTopic(ctx, t.Name)
	}
	return m.b.store.Do(ctx, &entry.DeleteTopic{Name: t.Name, Actor: CatalogSyncActor}) // a shard has the pop modes of all topics
}

// Run copies each change of the control shard's catalog, until ctx ends.
func (m *CatalogSync) Run(ctx context.Context) error {
	var warned time.Time
	for {
		changed := m.control.CatalogChanged()
		var retry <-chan time.Time
		if err := m.Sync(ctx, 0); err != nil {
			changed, retry = nil, time.After(syncRetry)
			if ctx.Err() == nil && time.Since(warned) > time.Minute {
				warned = time.Now()
				m.b.store.Log.Warn("changes of topics and groups are not copied from the control shard yet; that is tried again", "error", err)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-retry:
		}
	}
}
