package spooled

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// sender precedes the record of a message, as one line of JSON. Part of the on-disk format.
type sender struct {
	admission.Identity
	Producer string  `json:",omitempty"`
	Member   bool    `json:",omitempty"` // of a batch
	TopicID  *uint64 `json:",omitempty"` // nil if an older release has kept the message
}

// maxProducer is longer than the name of any approved group, in bytes. It bounds what each member of a batch repeats.
const maxProducer = 256

// Accepted is a send that may go into a spool.
type Accepted struct {
	Messages [][]byte
	Sent     sending.Sent // the answer, once they are synced
}

// Available reports whether a spool may take the messages of a topic for a shard. REQUIRES: this is a replica of the control shard.
func (s *Service) Available(topic []byte, shard string) bool {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	_, yes := s.sending.AvailableOn(topic, shard)
	return yes
}

// Accept checks a send for a shard, and encodes its messages. REQUIRES: this is a replica of the control shard.
func (s *Service) Accept(c *clients.Caller, request *sending.Request, shard string) (a Accepted, err error) {
	r, now := *request, s.store.Now()
	r.Caller, r.BornHost, r.StoreHost = c, c.Addr, c.Host
	if _, has := message.Property(r.Properties, message.PropertyUniqueKey); !has && !r.Batch && len(r.Properties) < message.MaxProperties/2 {
		r.Properties = message.AppendPropertyAt(bytes.Clone(r.Properties), 0, message.PropertyUniqueKey, message.NewUniqueKey()) // the answer has to name it
	}
	a.Sent = sending.Sent{Offset: -1, Time: now, Spooled: true}
	if a.Sent.Queue, err = s.sending.Try(&r, shard); err != nil {
		return a, err
	}
	a.Sent.Key, _ = message.Property(r.Properties, message.PropertyUniqueKey)
	line, err := json.Marshal(sender{c.Identity, string(r.Producer[:min(len(r.Producer), maxProducer)]), r.Batch, new(s.topicID(r.Topic))})
	if err != nil {
		return a, err
	}
	rec := message.Record{
		Topic: r.Topic, QueueID: a.Sent.Queue, SysFlag: r.SysFlag, ReconsumeTimes: r.Reconsumed,
		BornTime: cmp.Or(r.BornTime, now), StoreTime: now, BornHost: c.Addr, StoreHost: c.Host,
	}
	add := func(flag int32, body, props []byte) {
		rec.Flag, rec.Body, rec.Properties = flag, body, props
		a.Messages = append(a.Messages, message.AppendRecord(append(bytes.Clone(line), '\n'), &rec))
	}
	if !r.Batch {
		add(r.Flag, r.Body, r.Properties)
		return a, nil
	}
	members := message.NewBatchReader(r.Body)
	for flag, body, props, ok := members.Next(); ok; flag, body, props, ok = members.Next() {
		add(flag, body, props)
	}
	return a, nil
}

// decoded is a message of a spool.
type decoded struct {
	sender
	message.Record
}

func decode(b []byte) (*decoded, error) {
	line, record, _ := bytes.Cut(b, []byte{'\n'})
	m := new(decoded)
	_, err := m.Parse(record)
	return m, errors.Join(err, json.Unmarshal(line, &m.sender))
}

func (m *decoded) request() *sending.Request {
	return sending.FromSpool(&m.Record, &clients.Caller{Identity: m.Identity, Host: m.StoreHost}, m.Producer, m.Member)
}

// topicID is 0 if the topic has no ID, or does not exist.
func (s *Service) topicID(name []byte) uint64 {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	if t := s.store.Topics.Get(name); t != nil {
		return t.ID
	}
	return 0
}

// topicRecreated reports whether this shard's topic is another one than that for which a message was kept.
func (s *Service) topicRecreated(m *decoded) bool {
	return m.TopicID != nil && entry.Recreated(*m.TopicID, s.topicID(m.Topic))
}

// Keeper is the interface through which protocol handlers use a node's spool. Its methods do not block.
type Keeper interface {
	// CutOff reports whether this node has been without a leader of a shard for longer than an election takes.
	CutOff(shard string) bool
	// Keep spools a send that no leader can have stored. It calls done once, possibly before it returns, and needs the request until then.
	// done must not block.
	Keep(shard string, c *clients.Caller, r *sending.Request, done func(*sending.Sent, error))
}
