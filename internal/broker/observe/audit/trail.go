package audit

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/store"
	logentry "github.com/metaqio/metaq/internal/storage/entry"
)

const events = records.Table[Event]("audit")

const (
	maxUnstored = 1000
	trimAtOnce  = 64
	// auditGracePeriod is how long a change continues after its caller has stopped waiting, so that disconnecting cannot keep the change
	// out of the audit trail.
	auditGracePeriod = 10 * time.Second
)

// Trail is the audit trail of a shard: its latest events.
type Trail struct {
	store         *store.Store
	records       *records.Store
	clusterFormat func() int

	mu       sync.Mutex              // guards the following
	last     int64                   // the number in the newest ID
	unstored []entry                 // oldest first
	readers  map[readerKey]time.Time // when each was last audited
}

// New returns the trail of a store. clusterFormat is nil outside a cluster.
func New(st *store.Store, r *records.Store, clusterFormat func() int) *Trail {
	return &Trail{store: st, records: r, clusterFormat: clusterFormat}
}

// Record audits a change. If the change consists of records (with), they are written atomically with the event, and an error means that
// nothing was changed. Without records, the change has already happened, and Record acts like [Trail.RecordCompleted].
func (t *Trail) Record(ctx context.Context, c *clients.Caller, change Change, with ...records.Change) error {
	if len(with) == 0 {
		t.RecordCompleted(ctx, c, change)
		return nil
	}
	e := t.entry(c, change)
	if err := t.storeDetails(ctx, e); err != nil {
		return err
	}
	if err := t.records.Write(ctx, slices.Concat(with, t.trim(1), []records.Change{events.Put(e.ID, e.Event)})...); err != nil {
		return err
	}
	t.flush(ctx)
	return nil
}

// RecordCompleted audits a change that has already happened. An event that cannot be stored now is stored with the next event. A caller with neither
// address nor user is the server itself, and is not audited.
func (t *Trail) RecordCompleted(ctx context.Context, c *clients.Caller, change Change) {
	if !c.Addr.IsValid() && c.User == "" {
		return
	}
	e := t.entry(c, change)
	t.mu.Lock()
	t.unstored = append(t.unstored[max(len(t.unstored)+1-maxUnstored, 0):], e)
	limitDetails(t.unstored)
	t.mu.Unlock()
	t.flush(ctx)
}

// Do calls f, which may fill in the change, and audits the change if f succeeds.
func (t *Trail) Do(ctx context.Context, c *clients.Caller, change *Change, f func(context.Context) error) error {
	ctx, cancel := t.WithGracePeriod(ctx)
	defer cancel()
	if err := f(ctx); err != nil {
		return err
	}
	t.RecordCompleted(ctx, c, *change)
	return nil
}

// Watch reads an object's state now and again when done is called, and audits any difference. state returns nil if the object does not
// exist. The caller must make the change with the returned context.
func (t *Trail) Watch(ctx context.Context, c *clients.Caller, kind, name string, state func() any) (_ context.Context, done func()) {
	ctx, cancel := t.WithGracePeriod(ctx)
	before := state()
	return ctx, func() {
		defer cancel()
		change := Change{Action: "update", Kind: kind, Name: name, Before: before, After: state()}
		switch {
		case reflect.DeepEqual(before, change.After):
			return
		case before == nil:
			change.Action = "create"
		case change.After == nil:
			change.Action = "delete"
		}
		t.RecordCompleted(ctx, c, change)
	}
}

// stored reports whether events are written to the log. A leader's memory is lost when the leader changes, so a cluster writes events
// unless that would raise the data format.
func (t *Trail) stored() bool {
	return t.store.Policy().Audited() || t.clusterFormat != nil && t.clusterFormat() >= logentry.KindPutRecord.Format()
}

// WithGracePeriod returns a context that ends a grace period after ctx if events are written to the log, and otherwise ctx itself.
func (t *Trail) WithGracePeriod(ctx context.Context) (context.Context, context.CancelFunc) {
	if !t.stored() {
		return ctx, func() {}
	}
	later, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(auditGracePeriod, cancel) })
	return later, func() { stop(); cancel() }
}

func (t *Trail) entry(c *clients.Caller, change Change) entry {
	e := Event{
		Time: t.records.Now(), User: c.User, Token: c.Token, Key: c.Key, Protocol: c.Protocol, Shard: t.store.Config().Name,
		Action: change.Action, Kind: change.Kind, Name: clip(change.Name, maxName),
	}
	if c.Addr.IsValid() {
		e.Address = c.Addr.String()
	}
	var stored int64 // the clock may have been set back since
	for newest := range events.Descend(t.records, "") {
		number, _, _ := strings.Cut(newest.Key, "-")
		stored, _ = strconv.ParseInt(number, 16, 64)
		break
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last = max(t.last+1, stored+1, e.Time.UnixMicro())
	e.ID = fmt.Sprintf("%016x-%s", t.last, e.Shard)
	return newEntry(e, change)
}

// flush stores the events that are only in memory. To store one twice does no harm.
func (t *Trail) flush(ctx context.Context) {
	if !t.stored() {
		return
	}
	var changes []records.Change
	list, written := t.inMemory(), map[string]bool{}
	for _, e := range list {
		changes, written[e.ID] = append(changes, events.Put(e.ID, e.Event)), true
	}
	if len(changes) == 0 {
		return
	}
	err := t.storeDetails(ctx, list...)
	if err == nil {
		err = t.records.WriteAll(ctx, append(t.trim(len(changes)), changes...)...)
	}
	if err != nil {
		t.store.Log.Warn("changes are not in the stored audit trail yet; that is tried again with the next one", "changes", len(changes), "error", err)
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unstored = slices.DeleteFunc(t.unstored, func(e entry) bool { return written[e.ID] })
}

func (t *Trail) inMemory() []entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.unstored)
}

// trim returns the deletions that free space for more events. After the limit is lowered, the trail shrinks gradually.
func (t *Trail) trim(more int) (changes []records.Change) {
	excess := min(events.Len(t.records)+more-t.store.Config().MaxAuditEvents, more+trimAtOnce)
	for old := range events.Ascend(t.records, "") {
		if len(changes) >= excess {
			break
		}
		changes = append(changes, events.Delete(old.Key))
	}
	return changes
}

// List returns a page of events, newest first, and the cursor of the next one if there is more.
func (t *Trail) List(q Query) (list []Event, next string) {
	for _, e := range t.inMemory() {
		if q.matches(&e.Event) {
			list = append(list, e.Event)
		}
	}
	enough := len(list) + q.limit() + 1
	for r := range events.Descend(t.records, q.Cursor) {
		if q.matches(&r.Value) {
			if list = append(list, r.Value); len(list) == enough {
				break
			}
		}
	}
	return q.Page(list, false)
}

func (q *Query) limit() int { return min(cmp.Or(max(q.Limit, 0), 100), 1000) }

// Page sorts events that match and cuts them to the limit; more says that there are older ones besides.
func (q *Query) Page(list []Event, more bool) (page []Event, next string) {
	slices.SortFunc(list, func(a, b Event) int { return strings.Compare(b.ID, a.ID) })
	list = slices.Compact(list)
	if page = list[:min(len(list), q.limit())]; more || len(page) < len(list) {
		next = page[len(page)-1].ID
	}
	return page, next
}
