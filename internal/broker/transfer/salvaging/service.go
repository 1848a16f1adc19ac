package salvaging

import (
	"context"
	"errors"
	"net/netip"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/branches"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/broker/transfer/spooled"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Progress has a record for each log of a former cluster. The key is CLUSTER/LOG, or only the cluster's ID for the log that has the shard's own
// name. Part of the on-disk format.
const Progress = records.Table[takeover.Salvaged]("salvaged")

// Format is the data format that the salvage of a log with another name needs. An older release would take it for the shard's own.
const Format = 13

// Sources are the dependencies of a [Service].
type Sources struct {
	Store    *store.Store
	Records  *records.Store
	Registry *registry.Registry
	Sending  *sending.Service
	Branches *branches.Service
	Spooled  *spooled.Service
}

// Service stores the messages of former clusters. Its methods may block.
type Service struct{ src Sources }

// New creates the service.
func New(src Sources) *Service { return &Service{src} }

// Request is the next messages of a log.
type Request struct {
	Cluster  string
	Log      string // its name, if that is not the shard's
	Messages []byte
}

// Records returns the progress of all salvages in this shard, by the keys that it has in the control shard once this shard is removed.
func (s *Service) Records() map[string]takeover.Salvaged {
	all := map[string]takeover.Salvaged{}
	for row := range Progress.Ascend(s.src.Records, "") {
		if !strings.Contains(row.Key, "/") {
			row.Key += "/" + s.src.Store.Config().Name
		}
		all[row.Key] = row.Value
	}
	return all
}

// Store stores the encoded messages that are not yet salvaged, and returns the progress. After an error, the first messages may have been
// stored. catalog is this node's service for the control shard.
func (s *Service) Store(ctx context.Context, c *clients.Caller, catalog *Service, r Request, host netip.AddrPort) (takeover.Salvaged, error) {
	t, err := s.src.Records.BeginTransfer(ctx)
	if err != nil {
		return takeover.Salvaged{}, err
	}
	defer t.End()
	ctx = t.Uninterrupted(ctx)
	w := writer{Sources: s.src, catalog: catalog, caller: c, host: host, transfer: t, pass: s.src.Sending.In(t.Tx)}
	w.resume(r)
	if len(r.Messages) > 0 {
		err = s.checkWritable()
	}
	for m, rest := new(Message), r.Messages; err == nil && len(rest) > 0; {
		if rest, err = m.parse(rest); err == nil && m.After(w.done) {
			err = w.add(ctx, m)
		}
	}
	if err == nil {
		err = w.flush(ctx)
	}
	return w.done, err
}

func (s *Service) checkWritable() error {
	if why := s.src.Store.Refusing.Load(); why != nil {
		return why
	}
	if c := s.src.Store.Config(); c.WriteBlock != nil && c.WriteBlock.All {
		return refusal.New(refusal.Conflict, "shard %s is being imported, and takes no other messages: switch or abandon the import first", c.Name)
	}
	return nil
}

// writer fills entries with messages, and with the progress that they make.
type writer struct {
	Sources
	catalog  *Service
	caller   *clients.Caller
	host     netip.AddrPort
	transfer *records.Transfer
	pass     *sending.Pass

	key          string
	done, stored takeover.Salvaged // with the next entry, and without it
}

// resume reads the progress. The control shard has that of an earlier shard of this name.
func (w *writer) resume(r Request) {
	inheritedKey := r.Cluster + "/" + w.Store.Config().Name
	w.key = r.Cluster
	if r.Log != "" {
		w.key += "/" + r.Log
		inheritedKey = w.key
	}
	own, _ := Progress.Get(w.Records, w.key)
	if inherited, _ := Progress.Get(w.catalog.src.Records, inheritedKey); inherited.Value.After(own.Value) {
		own = inherited
	}
	w.done, w.stored = own.Value, own.Value
}

func (w *writer) add(ctx context.Context, m *Message) (err error) {
	known, changes := false, []records.Change(nil)
	switch c := m.Command.(type) {
	case *entry.PrepareBranch:
		err = w.prepare(ctx, c)
	case *entry.EndBranch:
		known, err = w.decide(ctx, c)
	case *entry.PutRecord:
		known, changes = w.followSpool(m, c)
	}
	if err == nil && m.HasRecord() && !known {
		err = w.store(ctx, m)
	}
	if err != nil {
		return err
	}
	_, fromSpool := m.Command.(*entry.PutRecord)
	w.done.Entry, w.done.Record = m.Entry, m.Number
	if m.HasRecord() && (!known || !fromSpool) {
		w.done.Messages++
	}
	if len(changes) > 0 {
		return w.flush(ctx, changes...)
	}
	return nil
}

// prepare adopts an undecided branch, and makes the light queues that its commit needs.
func (w *writer) prepare(ctx context.Context, b *entry.PrepareBranch) error {
	for _, record := range b.Messages {
		var r message.Record
		if _, err := r.Parse(record); err != nil {
			return refusal.New(refusal.MessageIllegal, "a message of XA branch %s cannot be read: %v", b.XID, err)
		}
		if err := w.Sending.EnsureLights(ctx, &sending.Request{Topic: r.Topic, Properties: r.Properties}); err != nil {
			return err
		}
	}
	return w.Branches.AdoptPrepare(ctx, w.caller, *b)
}

// decide ends a branch that is prepared here as the former cluster has ended it, and reports whether this shard has the branch's messages.
func (w *writer) decide(ctx context.Context, end *entry.EndBranch) (committed bool, _ error) {
	prepared, committed := w.Branches.State(end)
	if !prepared {
		return committed, nil
	}
	if err := w.flush(ctx); err != nil { // earlier messages go first
		return false, err
	}
	err := w.Branches.AdoptDecision(ctx, w.caller, end)
	_, committed = w.Branches.State(end)
	return committed, err
}

// followSpool reports whether a spool has delivered a message to this cluster too. For the command behind the messages it returns the
// change that keeps the spool from delivering them later.
func (w *writer) followSpool(m *Message, c *entry.PutRecord) (delivered bool, _ []records.Change) {
	former, ok := spooled.RecordOf(c)
	own, _ := w.Spooled.Progress(w.catalog.src.Spooled, former.ID)
	switch {
	case !ok:
	case m.HasRecord(): // the entry may have dropped duplicates, so this is an upper bound of the message's number
		return former.Next()-1-int64(m.Following) < own.Next(), nil
	case own.Next() < former.Next():
		former.Salvaged = true
		return false, []records.Change{former.Put()}
	}
	return false, nil
}

func (w *writer) store(ctx context.Context, m *Message) error {
	if w.transfer.Full(len(m.Record.Body) + 2*sending.RecordOverhead) {
		if err := w.flush(ctx); err != nil {
			return err
		}
	}
	err := w.send(ctx, m)
	if errors.Is(err, store.ErrCold) {
		if err = w.flush(ctx); err == nil {
			err = w.provide(ctx, m)
		}
		if err == nil {
			err = w.send(ctx, m)
		}
	}
	topic, _ := m.Destination()
	if errors.Is(err, store.ErrCold) || err != nil && refusal.Of(err).Reason == refusal.TopicNotFound {
		err = refusal.New(refusal.TopicNotFound, "shard %s has no topic %s: create it there, and repeat the command", w.Store.Config().Name, topic)
	}
	return err
}

func (w *writer) send(ctx context.Context, m *Message) error {
	r := m.request()
	r.StoreHost = w.host
	if err := w.Sending.EnsureLights(ctx, r); err != nil {
		return err
	}
	return w.transfer.Fill(func() error {
		_, err := w.pass.Send(admission.Copied(), r)
		return err
	})
}

// provide makes what the broker makes by itself: topics of retries and dead letters.
func (w *writer) provide(ctx context.Context, m *Message) error {
	if topic, _ := m.Destination(); message.IsDLQTopic(topic) {
		return w.Registry.EnsureQueue(ctx, topic)
	}
	_, err := w.Sending.Stage(ctx, admission.Copied(), m.request())
	return err
}

func (w *writer) flush(ctx context.Context, changes ...records.Change) error {
	if !w.done.After(w.stored) {
		return nil
	}
	w.done.Time = w.Records.Now()
	w.stored = w.done
	return w.transfer.Commit(ctx, append(changes, Progress.Put(w.key, w.done))...)
}
