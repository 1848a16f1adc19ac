package sending

import (
	"context"
	"errors"
	"strconv"

	"golang.org/x/time/rate"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/storage/view/timer"
	"github.com/metaqio/metaq/internal/storage/view/txn"
	"github.com/metaqio/metaq/message"
)

// Service stores messages.
type Service struct {
	// Blocked reports whether a circuit breaker blocks a group, whose failures then make no dead letter. It may be nil.
	Blocked func(*entry.Group) bool

	store    *store.Store
	registry *registry.Registry
	locks    *clients.Locks
	senders  *clients.Senders
	meters   *metrics.Meters
	timers   *timer.View
	txns     *txn.View
	windows  *dedup.View

	tagWarnings *rate.Limiter
	inquiries   inquiries
}

// New makes the service. The views of timers and transactions are asked for their limits.
func New(st *store.Store, reg *registry.Registry, l *clients.Locks, from *clients.Senders, m *metrics.Meters, timers *timer.View, txns *txn.View, windows *dedup.View) *Service {
	return &Service{
		store: st, registry: reg, locks: l, senders: from, meters: m, timers: timers, txns: txns, windows: windows,
		tagWarnings: rate.NewLimiter(rate.Every(tagWarningInterval), tagWarnings), inquiries: inquiries{searching: make(chan struct{}, 1)},
	}
}

// Pass puts messages into the batches of a Tx. It never blocks.
type Pass struct {
	*Service
	tx *store.Tx

	// What is known in one version of the Tx.
	version int64
	known   map[string]*destination
	last    *destination
	own     []byte // properties that the broker adds to each message

	sender      *admission.Identity // of the current request; nil for a copy
	parents     []admission.Part    // see admitParent
	lightQueues []*queue.Queue      // that the current message names
	ambiguous   bool                // a member of the current batch has an ambiguous tag
}

// In returns a Pass that works in a Tx.
func (s *Service) In(tx *store.Tx) *Pass {
	return &Pass{Service: s, tx: tx, known: map[string]*destination{}}
}

// refresh forgets what was known in another version of the Tx.
func (p *Pass) refresh() {
	c := p.tx.Config
	p.version, p.last = p.tx.Version, nil
	clear(p.known)
	p.own = appendOwnProperties(p.own[:0], c)
}

// appendOwnProperties appends the properties that the broker adds to a message that is sent alone.
func appendOwnProperties(dst []byte, c *config.Config) []byte {
	start := len(dst)
	dst = message.AppendPropertyAt(dst, start, message.PropertyRegion, c.Region)
	dst = message.AppendPropertyAt(dst, start, message.PropertyTraceOn, strconv.FormatBool(c.TraceOn))
	return message.AppendPropertyAt(dst, start, message.PropertyCluster, c.Cluster)
}

// Send calls Stage and Submit, and returns when the messages are stored.
func (s *Service) Send(ctx context.Context, admitted admission.AdmittedSend, r *Request) (Sent, error) {
	staged, err := s.Stage(ctx, admitted, r)
	if err != nil {
		return Sent{}, err
	}
	return s.Submit(ctx, &staged)
}

// Staged is a request that is checked and encoded, in a batch of its own.
type Staged struct {
	request *Request
	batch   *shard.Batch
	ticket  Ticket
}

// Queue returns the chosen queue.
func (st *Staged) Queue() int32 { return st.ticket.queue }

// Stage makes the topic and the light queues that a request needs, checks it and encodes it.
func (s *Service) Stage(ctx context.Context, admitted admission.AdmittedSend, r *Request) (Staged, error) {
	staged, err := s.stage(admitted, r)
	if !errors.Is(err, store.ErrCold) {
		return staged, err
	}
	if r.LargeProperties {
		if err := s.store.RequireFormat(ctx, OverflowFormat); err != nil {
			return Staged{}, err
		}
	}
	if err := s.ensureDestination(ctx, admitted.Sender(), r); err != nil {
		return Staged{}, err
	}
	if err := s.EnsureLights(ctx, r); err != nil {
		return Staged{}, err
	}
	if staged, err = s.stage(admitted, r); errors.Is(err, store.ErrCold) {
		err = refusal.Missing(refusal.TopicNotFound, "topic[%s] not exist, apply first please!", r.Topic)
	}
	return staged, err
}

func (s *Service) stage(admitted admission.AdmittedSend, r *Request) (Staged, error) {
	tx := s.store.Begin()
	defer tx.Finish()
	t, err := s.In(tx).Send(admitted, r)
	return Staged{r, tx.Batch, t}, err
}

// Submit stores what was staged, and waits for it.
func (s *Service) Submit(ctx context.Context, st *Staged) (sent Sent, err error) {
	if err := s.store.Submit(ctx, st.batch); err != nil {
		return sent, err
	}
	if err := s.Result(&sent, st.batch, &st.ticket); err != nil {
		return sent, err
	}
	if st.request.Batch {
		sent.Key, _ = message.Property(st.request.Properties, message.PropertyUniqueKey)
	}
	if !st.request.internal {
		s.meters.Stats.Sends.Add(int64(st.ticket.count))
		s.meters.Stats.SendBytes.Add(int64(len(st.batch.Records)))
	}
	return sent, nil
}
