package salvaging

import (
	"context"
	"errors"
	"net/netip"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/records"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/broker/registry"
	"github.com/metaqio/metaq/internal/broker/sending"
	"github.com/metaqio/metaq/internal/broker/store"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// progress has a record for each former cluster, by its ID. Part of the on-disk format.
const progress = records.Table[takeover.Salvaged]("salvaged")

// Service stores the messages of former clusters. Its methods may block.
type Service struct {
	store    *store.Store
	records  *records.Store
	registry *registry.Registry
	sending  *sending.Service
	busy     chan struct{} // taken from reading the progress until the outcome of the last write is known
}

// New makes the service.
func New(st *store.Store, r *records.Store, reg *registry.Registry, send *sending.Service) *Service {
	return &Service{store: st, records: r, registry: reg, sending: send, busy: make(chan struct{}, 1)}
}

// Store stores those of some encoded messages that are not salvaged yet, and says how far that has come. After an error the first ones may be stored.
func (s *Service) Store(ctx context.Context, cluster string, messages []byte, host netip.AddrPort) (takeover.Salvaged, error) {
	select {
	case s.busy <- struct{}{}:
		defer func() { <-s.busy }()
	case <-ctx.Done():
		return takeover.Salvaged{}, context.Cause(ctx)
	}
	ctx = s.store.InTerm(context.WithoutCancel(ctx), s.store.Term()) // so the next call finds all entries of this one applied or refused
	row, _ := progress.Get(s.records, cluster)
	w := writer{Service: s, cluster: cluster, done: row.Value, tx: s.store.NewTx(), batch: new(shard.Batch)}
	w.pass = s.sending.In(w.tx)
	err := s.store.Allow(entry.KindPutRecord)
	if why := s.store.Refusing.Load(); why != nil && len(messages) > 0 {
		err = why
	}
	for m := new(Message); err == nil && len(messages) > 0; {
		if messages, err = m.parse(messages); err == nil && m.After(w.done) {
			err = w.add(ctx, m, host)
		}
	}
	if err == nil {
		err = w.flush(ctx)
	}
	return w.done, err
}

// writer fills entries with messages, and with the progress that they make.
type writer struct {
	*Service
	cluster string
	done    takeover.Salvaged // with the batch
	tx      *store.Tx
	pass    *sending.Pass
	batch   *shard.Batch
}

func (w *writer) add(ctx context.Context, m *Message, host netip.AddrPort) error {
	if !w.batch.Empty() && len(w.batch.Records)+len(m.Record.Body)+2*sending.RecordRoom > w.store.Shard.MaxBatch() {
		if err := w.flush(ctx); err != nil {
			return err
		}
	}
	err := w.send(m, host)
	if errors.Is(err, store.ErrCold) {
		if err = w.flush(ctx); err == nil {
			err = w.provide(ctx, m)
		}
		if err == nil {
			err = w.send(m, host)
		}
	}
	if err == nil {
		w.done = takeover.Salvaged{Entry: m.Entry, Record: m.Number, Messages: w.done.Messages + 1}
	} else if topic, _ := m.Destination(); errors.Is(err, store.ErrCold) || refusal.Of(err).Reason == refusal.TopicNotFound {
		err = refusal.New(refusal.TopicNotFound, "shard %s has no topic %s: create it there, and repeat the command", w.store.Config().Name, topic)
	}
	return err
}

func (w *writer) send(m *Message, host netip.AddrPort) error {
	r := m.request()
	r.StoreHost = host
	w.tx.Begin(w.batch)
	defer w.tx.Pause()
	_, err := w.pass.Send(admission.Copied(), r)
	return err
}

// provide makes what the broker makes by itself: topics of retries and dead letters, and lite topics.
func (w *writer) provide(ctx context.Context, m *Message) error {
	if topic, _ := m.Destination(); message.IsDLQTopic(topic) {
		return w.registry.EnsureQueue(ctx, topic)
	}
	_, err := w.sending.Stage(ctx, admission.Copied(), m.request())
	return err
}

func (w *writer) flush(ctx context.Context) error {
	if w.batch.Empty() {
		return nil
	}
	w.done.Time = w.records.Now()
	w.tx.Begin(w.batch)
	err := records.AddTo(w.tx, progress.Put(w.cluster, w.done))
	w.tx.Pause()
	if err == nil {
		err = w.store.Submit(ctx, w.batch)
	}
	w.batch = new(shard.Batch)
	return err
}
