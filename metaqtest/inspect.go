package metaqtest

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// waitTimeout is how long the methods of a Server wait for a condition before they fail the test.
const waitTimeout = 20 * time.Second

// pollInterval is the interval at which waitUntil checks its condition.
const pollInterval = time.Millisecond

// A Message is a stored message.
type Message struct {
	ID          string // the message ID that the producer set, or else the ID that the broker derives from the log position
	Topic       string
	Queue       int
	Offset      int64 // offset of the message in its queue
	Body        []byte
	Tag         string
	Keys        string            // separated by spaces
	Properties  map[string]string // all properties, including the tag, the keys and those that the broker adds
	Reconsumed  int               // how often a consumer has failed to handle the message and asked for redelivery
	Born        time.Time         // send time, by the producer's clock
	Stored      time.Time         // store time, by the server's clock
	Transaction bool              // the message was sent in a transaction, which was committed
}

// CreateTopic creates a topic with the given number of queues, or changes an existing topic, whatever is pending there. Each
// attribute has the form "name=value", such as "dedup=unique-key".
func (s *Server) CreateTopic(name string, queues int, attributes ...string) {
	s.t.Helper()
	if err := s.broker().Admin(adminCaller).AtOnce().PutTopic(context.Background(), newTopicConfig(name, queues, attributes)); err != nil {
		s.t.Fatalf("metaqtest: create topic %s: %v", name, err)
	}
}

func newTopicConfig(name string, queues int, attributes []string) entry.Topic {
	t := entry.Topic{Name: name, ReadQueues: int32(queues), WriteQueues: int32(queues), Perm: 6, Attributes: map[string]string{}}
	for _, a := range attributes {
		attribute, value, _ := strings.Cut(a, "=")
		t.Attributes["+"+attribute] = value
	}
	return t
}

// Send stores a message without a client, for testing consumers. It uses m's Topic, Queue, Body, Tag, Keys and Properties, such as "DELAY":
// "3". If the server refuses the message, the test fails.
func (s *Server) Send(m Message) {
	s.t.Helper()
	err := sendToBroker(context.Background(), s.broker(), s.Addr(), s.clock.now(), m)
	if err != nil {
		s.t.Fatalf("metaqtest: send to topic %s: %v", m.Topic, err)
	}
}

func sendToBroker(ctx context.Context, b *broker.Broker, host string, now time.Time, m Message) error {
	all := map[string]string{message.PropertyUniqueKey: message.NewUniqueKey()}
	maps.Copy(all, m.Properties)
	if m.Tag != "" {
		all[message.PropertyTags] = m.Tag
	}
	if m.Keys != "" {
		all[message.PropertyKeys] = m.Keys
	}
	var props []byte
	for _, name := range slices.Sorted(maps.Keys(all)) {
		props = message.AppendProperty(props, name, all[name])
	}
	at := netip.MustParseAddrPort(host)
	_, err := b.Send(ctx, &broker.Caller{Identity: broker.Identity{Protocol: admission.Classic, Addr: at}, Host: at}, &sending.Request{
		Topic: []byte(m.Topic), DefaultTopic: []byte(message.TopicAutoCreate), DefaultQueues: int32(m.Queue) + 1, QueueID: int32(m.Queue),
		BornTime: now.UnixMilli(), MaxReconsume: -1, Properties: props, Body: m.Body,
	})
	return err
}

// Messages returns the stored messages of a topic, queue by queue and oldest first, or nothing if the topic does not exist. Consumed
// messages are included; delayed messages that are not yet due are not. Messages that a group failed to consume are in "%RETRY%" + group,
// and finally in "%DLQ%" + group.
func (s *Server) Messages(topic string) []Message {
	s.t.Helper()
	all, err := readTopic(s.broker(), topic)
	if err != nil {
		s.t.Fatalf("metaqtest: read topic %s: %v", topic, err)
	}
	return all
}

func readTopic(b *broker.Broker, topic string) (all []Message, _ error) {
	t, _ := b.Topic(topic)
	for queue := range max(t.ReadQueues, t.WriteQueues) {
		for next := int64(0); ; {
			p, err := b.Admin(adminCaller).Peek(context.Background(), topic, queue, next, 1000, "")
			if err != nil {
				return nil, err
			}
			for _, e := range p.Entries {
				raw, err := b.Admin(adminCaller).Record(e.Position)
				if err != nil {
					return nil, err
				}
				all = append(all, parseRecord(raw))
			}
			next = max(next, int64(p.Min)) + int64(len(p.Entries))
			if len(p.Entries) == 0 {
				break
			}
		}
	}
	return all, nil
}

// parseRecord decodes a stored record that the broker has already validated.
func parseRecord(raw []byte) Message {
	var r message.Record
	if _, err := r.Parse(raw); err != nil {
		panic("metaqtest: " + err.Error())
	}
	r = *overflow.Whole(&r)
	m := Message{
		Topic: string(r.Topic), Queue: int(r.QueueID), Offset: int64(r.QueueOffset), Body: slices.Clone(r.Body), Properties: map[string]string{},
		Reconsumed: int(r.ReconsumeTimes), Born: time.UnixMilli(r.BornTime), Stored: time.UnixMilli(r.StoreTime), Transaction: r.PreparedOffset != 0,
	}
	for name, value := range message.Properties(r.Properties) {
		m.Properties[string(name)] = string(value)
	}
	m.Tag, m.Keys, m.ID = m.Properties[message.PropertyTags], m.Properties[message.PropertyKeys], m.Properties[message.PropertyUniqueKey]
	if m.ID == "" {
		m.ID = string(message.AppendOffsetID(nil, r.StoreHost, r.Position))
	}
	return m
}

// WaitLag waits until a consumer group's lag in a topic equals messages. The lag is the number of stored messages after the group's
// committed offsets. Clients commit every few seconds and when they are closed. The test fails if that lag is not reached within 20 s.
func (s *Server) WaitLag(group, topic string, messages int) {
	s.t.Helper()
	waitLag(s.t, group, topic, messages, func() (int, error) { return consumerLag(s.broker(), group, topic) })
}

func waitLag(t TB, group, topic string, messages int, measure func() (int, error)) {
	t.Helper()
	lag := -1
	ok := waitUntil(func() bool {
		now, err := measure()
		if err == nil {
			lag = now
		}
		return lag == messages
	})
	if !ok {
		t.Fatalf("metaqtest: group %s is %d messages behind in topic %s, not %d", group, lag, topic, messages)
	}
}

func consumerLag(b *broker.Broker, group, topic string) (lag int, _ error) {
	queues, err := b.Admin(adminCaller).Progress(context.Background(), group, []string{topic})
	for _, q := range queues {
		lag += int(q.Max - q.Consumed)
	}
	return lag, err
}

// Advance moves the server's clock forward and waits until the delayed messages that are then due are delivered. Transactions are checked
// and queue locks expire as if that time had passed. Clients are not affected: their timeouts, heartbeats and long polls use real time.
func (s *Server) Advance(d time.Duration) {
	s.t.Helper()
	s.clock.advance(d)
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	if err := s.broker().ClockSet(ctx); err != nil {
		s.t.Fatalf("metaqtest: run the scheduled work: %v", err)
	}
}

// waitUntil polls until condition returns true. It returns false if that takes longer than waitTimeout.
func waitUntil(condition func() bool) bool {
	limit := time.Now().Add(waitTimeout)
	for !condition() {
		if time.Now().After(limit) {
			return false
		}
		time.Sleep(pollInterval)
	}
	return true
}

// DropConnections resets all connections of clients. They may connect again at once.
func (s *Server) DropConnections() { s.port.resetConns() }

// RefuseConnections resets every new connection until it is called with false. Existing connections stay open; see
// [Server.DropConnections].
func (s *Server) RefuseConnections(refuse bool) {
	s.port.mu.Lock()
	defer s.port.mu.Unlock()
	s.port.refusing = refuse
}

// adminCaller is the identity under which this package makes administrative calls to the broker.
var adminCaller = &broker.Caller{Identity: broker.Identity{Protocol: admission.Server, User: "metaqtest"}}
