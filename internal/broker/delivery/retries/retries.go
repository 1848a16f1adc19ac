package retries

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"strconv"

	"github.com/metaqio/metaq/internal/base/failure"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Service redelivers the messages that a group has failed to process, and stores dead letters.
type Service struct {
	store    *store.Store
	registry *registry.Registry
	clients  *clients.Table
	sending  *sending.Service
	meters   *metrics.Meters
	letters  *letters.Ledger
	breakers *breaker.Service
	reports  reports
	stored   sendBacks
}

// New makes the service.
func New(st *store.Store, reg *registry.Registry, t *clients.Table, send *sending.Service, m *metrics.Meters, l *letters.Ledger, b *breaker.Service) *Service {
	return &Service{store: st, registry: reg, clients: t, sending: send, meters: m, letters: l, breakers: b}
}

// Request says that a group could not consume a message.
type Request struct {
	Group    string
	Position message.Position
	// MessageID is the unique key or the offset ID of the message that the consumer had; empty: the consumer does not say.
	MessageID string
	// DelayLevel says when to try again: negative: never; 0: by the number of attempts.
	DelayLevel int32
	// MaxReconsume overrides the group's limit; negative: it does not.
	MaxReconsume int32
	// Report has the error, and a time that replaces DelayLevel.
	Report failure.Report

	// What follows is set by the broker.
	Client   *clients.Client     // who sends it back, as far as known
	From     string              // its address
	Consumer *admission.Identity // needs the right to consume the message, which a position does not prove; nil: the server
	// Joined is Client's membership when the request arrived, or nil. A newer connection of the client may take it over while the request waits.
	Joined *clients.Consumer `cbor:"-"`
}

// member returns the client that the retry is for, or "" if it is for any member.
func (r *Request) member(g *entry.Group) string {
	if !clients.RetriesByMember(g) || r.Joined == nil || r.Joined.Model != clients.Broadcasting {
		return ""
	}
	return r.Client.ID
}

// SendBack puts a copy of a message into the group's retry topic, after a delay, or
// into its dead-letter topic when it has been tried often enough.
func (s *Service) SendBack(ctx context.Context, r *Request) error {
	if message.IsLight(r.Group) {
		return refusal.New(refusal.NoPermission, "group %s has no retries: it exists only for light queues", r.Group)
	}
	conf := s.store.Config()
	if err := s.registry.EnsureGroups(ctx, []string{r.Group}); err != nil {
		return err
	}
	g, ok := s.store.Group(r.Group)
	if !ok {
		return refusal.Missing(refusal.GroupNotFound, "subscription group not exist, %s", r.Group)
	}
	if conf.Permission&config.PermWrite == 0 && !conf.WriteBlock.Removes() { // consumers must be able to finish a shard that is removed
		return refusal.New(refusal.NoPermission, "the broker[%s] sending message is forbidden", conf.Name)
	}
	if clients.RetriesByMember(&g) && r.Joined == nil { // as just after a change of leader; no member would get the retry
		return refusal.New(refusal.NotSubscribed, "group %s has retries for each member, and this connection has not joined it: send a heartbeat first", r.Group)
	}
	if g.RetryQueues <= 0 {
		return nil
	}
	if _, err := s.registry.EnsureRetry(ctx, r.Group, message.RetryTopic(r.Group)); err != nil {
		return err
	}
	retry, _ := s.store.Topic(message.RetryTopic(r.Group))
	if retry.Perm&config.PermWrite == 0 {
		return refusal.New(refusal.NoPermission, "the topic[%s] sending message is forbidden", retry.Name)
	}
	_, rec, err := s.store.HeldRecordAt(r.Position)
	if err != nil {
		return refusal.New(refusal.Internal, "look message by offset failed, %d", r.Position)
	}
	consumer := cmp.Or(r.Consumer, new(admission.ServerIdentity()))
	if err := s.store.Admit(consumer, admission.Consume, admission.Resource{Kind: admission.Group, Name: []byte(r.Group), Topic: rec.Topic}); err != nil {
		return err
	}
	if !r.names(&rec) {
		return refusal.New(refusal.Internal, "look message by offset failed, %d: the message there is not %.64q, which the log may have lost; "+
			"send a copy to %s instead", r.Position, r.MessageID, retry.Name)
	}
	r.Report = cmp.Or(r.Report, s.Pending(r.Group, uniqueKey(&rec)))
	rec.Properties = failure.Annotate(rec.Properties, r.Report.Error)
	return s.storeOnce(r, &g, &rec, func() error {
		if r.givesUp() {
			return s.sendToDLQ(ctx, r, &rec, sending.GivenUp)
		}
		return s.retry(ctx, r, &g, &retry, &rec)
	})
}

func (r *Request) givesUp() bool { return r.DelayLevel < 0 || r.Report.After < 0 }

// retry stores the next attempt of a failed message, or a dead letter after the last one. No attempt is counted while a circuit breaker
// blocks the group.
func (s *Service) retry(ctx context.Context, r *Request, g *entry.Group, retry *entry.Topic, rec *message.Record) error {
	s.breakers.Failed(r.Group, breaker.Failure{First: !message.IsRetryTopic(string(rec.Topic))})
	limit := g.RetryMaxTimes
	if r.MaxReconsume >= 0 {
		limit = r.MaxReconsume
	}
	counted := *rec
	if s.breakers.Blocks(g) {
		counted.ReconsumeTimes-- // the copy has one more
	} else if rec.ReconsumeTimes >= limit {
		return s.sendToDLQ(ctx, r, rec, sending.MaxAttempts)
	}
	last := ""
	if counted.ReconsumeTimes+1 >= limit {
		last = "true"
	}
	s.meters.CountSendBack(string(rec.Topic), r.Group, len(rec.Body))
	send := sending.NextAttempt(&counted, retry.Name)
	send.QueueID = rand.Int32N(max(min(g.RetryQueues, retry.ReadQueues, retry.WriteQueues), 1)) // one that is consumed (C067)
	send.Properties = retryProperties(rec, cmp.Or(r.DelayLevel, 3+rec.ReconsumeTimes))
	if r.Report.After > 0 {
		send.Properties = sending.DelayedBy(send.Properties, r.Report.After)
	}
	send.Properties = message.AppendProperty(send.Properties, message.PropertyLastAttempt, last)
	send.Properties = message.AppendProperty(message.AppendWithout(nil, send.Properties, clients.PropertyMember), clients.PropertyMember, r.member(g))
	if _, err := s.sending.Send(ctx, admission.Copied(), send); !errors.Is(err, sending.ErrPropertiesTooLarge) {
		return err
	}
	s.store.Log.Warn("the properties of a message leave no room for a retry; it is a dead letter", "group", r.Group, "topic", string(rec.Topic), "position", int64(r.Position))
	return s.sendToDLQ(ctx, r, rec, sending.TooLargeForRetry)
}

// names reports whether the request's message ID matches a record. After a loss, another message may be at the position. Clients give the
// unique key, or the offset ID if the message has no key. The host in an offset ID depends on the leader, so only its position is compared.
func (r *Request) names(rec *message.Record) bool {
	if key, _ := message.Property(rec.Properties, message.PropertyUniqueKey); r.MessageID == "" || r.MessageID == string(key) {
		return true
	}
	_, at, err := message.ParseOffsetID(r.MessageID)
	return err == nil && at == r.Position
}

func (s *Service) sendToDLQ(ctx context.Context, r *Request, rec *message.Record, reason string) error {
	dlq := message.DLQTopic(r.Group)
	if err := s.registry.EnsureQueue(ctx, dlq); err != nil {
		return err
	}
	if g, ok := s.store.Group(r.Group); ok {
		if member := r.member(&g); member != "" { // a resend goes to this member
			rec.Properties = message.AppendProperty(message.AppendWithout(nil, rec.Properties, clients.PropertyMember), clients.PropertyMember, member)
		}
	}
	s.meters.Stats.DeadLetters.Add(1)
	_, err := s.sending.Send(ctx, admission.Copied(), s.DeadCopy(r.Group, rec, reason, r.clientName()))
	return err
}

// DeadCopy returns the send that stores a message among the dead letters of a group.
func (s *Service) DeadCopy(group string, rec *message.Record, reason, client string) *sending.Request {
	send := sending.NextAttempt(rec, message.DLQTopic(group))
	send.Arrived = true // whatever delay the message had once
	letter := sending.DeadLetter{Reason: reason, Attempts: rec.ReconsumeTimes + 1, Client: client, At: s.store.Now()}
	send.Properties = sending.Fitting(letter.Append(retryProperties(rec, 0), 0), rec)
	return send
}

func (r *Request) clientName() string {
	if r.Client == nil {
		return r.From
	}
	return r.Client.ID + "@" + r.From
}

// retryProperties are those of rec with the topic and the id of the first attempt, and the delay level.
func retryProperties(rec *message.Record, level int32) []byte {
	topic, id := string(rec.Topic), string(message.AppendOffsetID(nil, rec.StoreHost, rec.Position))
	if t, ok := message.Property(rec.Properties, message.PropertyRetryTopic); ok {
		topic = string(t)
	}
	if o, ok := message.Property(rec.Properties, message.PropertyOriginMessageID); ok {
		id = string(o)
	}
	props := append([]byte(nil), rec.Properties...)
	for _, p := range []struct{ name, value string }{
		{message.PropertyRealTopic, ""}, {message.PropertyRealQueueID, ""}, {message.PropertyTimerOutMs, ""},
		{message.PropertyRetryTopic, topic}, {message.PropertyOriginMessageID, id}, {message.PropertyWait, "false"},
		{message.PropertyLastAttempt, ""},
		{message.PropertyDelayLevel, strconv.Itoa(int(level))},
	} {
		props = message.AppendProperty(message.AppendWithout(nil, props, p.name), p.name, p.value)
	}
	return props
}

// ForPullers returns the send that stores the next attempt of a message for a group that pulls. topic is the message's original topic.
func (s *Service) ForPullers(ctx context.Context, group, topic string, rec *message.Record) (*sending.Request, error) {
	name := message.RetryTopic(group)
	g, err := s.registry.EnsureRetry(ctx, group, name)
	if err != nil {
		return nil, err
	}
	retry, _ := s.store.Topic(name)
	rec.Topic = []byte(topic)
	send := sending.NextAttempt(rec, name)
	send.Arrived = true // it has waited
	send.QueueID = rand.Int32N(max(min(g.RetryQueues, retry.ReadQueues, retry.WriteQueues), 1))
	send.Properties = sending.Fitting(retryProperties(rec, 0), rec)
	return send, nil
}
