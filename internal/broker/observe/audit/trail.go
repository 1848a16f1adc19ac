package audit

import (
	"cmp"
	"context"
	"encoding/json"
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

const (
	maxUnstored = 1000 // of each class
	// auditGracePeriod is how long a change continues after its caller has stopped waiting, so that disconnecting cannot keep the change
	// out of the audit trail.
	auditGracePeriod = 10 * time.Second
)

// Trail is the audit trail of a shard.
type Trail struct {
	store         *store.Store
	records       *records.Store
	clusterFormat func() int

	mu       sync.Mutex // guards the following
	last     int64      // the number in the newest ID
	term     uint64     // in which last was compared with the stored events
	trims    map[Class]trimming
	unstored []entry                 // oldest first
	readers  map[readerKey]time.Time // when each was last audited
}

// New returns the trail of a store. clusterFormat is nil outside a cluster.
func New(st *store.Store, r *records.Store, clusterFormat func() int) *Trail {
	return &Trail{store: st, records: r, clusterFormat: clusterFormat, trims: map[Class]trimming{}}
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
	if err := t.records.Write(ctx, append(slices.Clip(with), tables[e.Class].Put(e.ID, e.Event))...); err != nil {
		return err
	}
	t.copyOut(&e.Event)
	t.trimIfDue(ctx, e.Class)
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
	t.copyOut(&e.Event)
	t.keep(e)
	t.flush(ctx)
}

// keep adds an event to those in memory.
func (t *Trail) keep(e entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unstored = append(t.unstored, e)
	count := 0
	for i := range slices.Backward(t.unstored) {
		if t.unstored[i].Class == e.Class {
			count++
		}
		if count > maxUnstored {
			t.unstored = slices.Delete(t.unstored, i, i+1)
			break
		}
	}
	limitDetails(t.unstored)
}

func (t *Trail) copyOut(e *Event) {
	if copyOut := t.store.Config().CopyAuditEvent; copyOut != nil {
		text, _ := json.Marshal(e) // it has only plain types
		copyOut(e.ID, text)
	}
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
		Class: classOf(c, &change), Action: change.Action, Kind: change.Kind, Name: clip(change.Name, maxName),
	}
	if c.Addr.IsValid() {
		e.Address = c.Addr.String()
	}
	stored := t.newestStored()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last = max(t.last+1, stored+1, e.Time.UnixMicro())
	e.ID = fmt.Sprintf("%016x-%s", t.last, e.Shard)
	return newEntry(e, change)
}

// newestStored returns the number in the newest stored ID once in a term, and otherwise 0. The clock may have been set back since.
func (t *Trail) newestStored() (number int64) {
	term := t.store.Term()
	t.mu.Lock()
	known := t.term == term && t.last > 0
	t.term = term
	t.mu.Unlock()
	if known {
		return 0
	}
	if newest, _, _ := t.List(Query{Limit: 1}); len(newest) > 0 { // after an error, the clock decides
		digits, _, _ := strings.Cut(newest[0].ID, "-")
		number, _ = strconv.ParseInt(digits, 16, 64)
	}
	return number
}

// flush stores the events that are only in memory. To store one twice does no harm.
func (t *Trail) flush(ctx context.Context) {
	if !t.stored() {
		return
	}
	var changes []records.Change
	list, written := t.inMemory(), map[string]bool{}
	for _, e := range list {
		changes, written[e.ID] = append(changes, tables[e.Class].Put(e.ID, e.Event)), true
	}
	if len(changes) == 0 {
		return
	}
	err := t.storeDetails(ctx, list...)
	if err == nil {
		err = t.records.WriteAll(ctx, changes...)
	}
	if err != nil {
		t.store.Log.Warn("changes are not in the stored audit trail yet; that is tried again with the next one", "changes", len(changes), "error", err)
		return
	}
	t.mu.Lock()
	t.unstored = slices.DeleteFunc(t.unstored, func(e entry) bool { return written[e.ID] })
	t.mu.Unlock()
	for _, e := range list {
		t.trimIfDue(ctx, e.Class)
	}
}

func (t *Trail) inMemory() []entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.unstored)
}

// List returns a page of events, newest first, and the cursor of the next one if there is more. It reads the disk.
func (t *Trail) List(q Query) (list []Event, next string, _ error) {
	for _, e := range t.inMemory() {
		if q.matches(&e.Event) {
			list = append(list, e.Event)
		}
	}
	for class, table := range tables {
		if q.Class != "" && q.Class != class {
			continue
		}
		enough := len(list) + q.limit() + 1
		for r, err := range table.Descend(t.records, q.Cursor) {
			if err != nil {
				return nil, "", err
			}
			r.Value.Class = class // release 1.0 has stored none
			if q.matches(&r.Value) {
				list = append(list, r.Value)
			}
			if len(list) == enough {
				break
			}
		}
	}
	list, next = q.Page(list, false)
	return list, next, nil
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
