package sending

import (
	"bytes"
	"cmp"
	"context"
	"math/rand/v2"
	"strconv"

	"github.com/metaqio/metaq/internal/base/failure"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
	"github.com/metaqio/metaq/internal/storage/view/key"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/storage/view/topic"
	"github.com/metaqio/metaq/message"
)

// destination caches what a send needs to know about a topic.
type destination struct {
	name             []byte
	owner            string // the parent of a lite topic; otherwise the name
	topic            *topic.Topic
	queues           *queue.Topic
	needsExtraChecks bool // special, restricted to another shard, or blocked: see checkRestrictions
	hasRules         bool // it has rules
	warned           bool // the log has told of an unnameable tag in it
	mergeable        bool // see Sent.Mergeable
	trial            bool // nothing is stored or counted: see Service.Try
	rules            rules
	keys             key.Hash      // of its messages' keys
	lights           bool          // its messages stand in the light queues that they name
	window           *dedup.Window // nil: messages are stored as often as they are sent

	admitted bool // a controlled environment lets producer send to it
	producer []byte

	exampleTag string // the first ambiguous tag, kept so that counting does not allocate
}

// retainedRefusal says why a short disk or retained-max-use refuses sends to a topic, or is nil. The latter spares retries.
func (p *Pass) retainedRefusal(d *destination) *refusal.Error {
	if growing := p.store.RefusingGrowth.Load(); growing != nil {
		if why := cmp.Or((*growing)[d.queues], (*growing)[p.store.Queues.Topic([]byte(d.owner))]); why != nil {
			return why
		}
	}
	why := p.store.RefusingRetained.Load()
	switch {
	case why == nil || d.queues == nil || d.name[0] == '%':
		return nil
	case d.topic.KeepsUnconsumed():
		return (*p.store.RefusingUnconsumed.Load())[d.queues]
	case p.store.HasShare(&d.topic.Topic, d.queues):
		return why
	}
	return nil
}

// find looks up a topic; nil when there is none.
func (p *Pass) find(name []byte) *destination {
	if p.last == nil || !bytes.Equal(p.last.name, name) {
		if p.last = p.known[string(name)]; p.last == nil {
			p.last = p.load(name)
		}
	}
	return p.last
}

// load looks up a topic that is not cached yet, and caches it.
func (p *Pass) load(name []byte) *destination {
	t := p.store.TopicOf(name)
	if t == nil {
		return nil
	}
	d := &destination{
		name: []byte(t.Name), owner: string(admission.OwnerTopic(name)), topic: t, queues: p.store.Queues.Topic(name), keys: key.Topic(name), window: p.windows.Of(name),
		needsExtraChecks: t.Name[0] == '%' || sendForbidden(t.Name) || p.elsewhere(t) || p.tx.Config.WriteBlock.Covers(t.Name), lights: message.HasLights(t.Name), rules: rulesOf(t),
	}
	d.hasRules = d.rules != rules{}
	refusesSome := d.rules != rules{kind: d.rules.kind} || d.rules.kind != "" && p.tx.Config.CheckTypes
	limited := t.Attributes[limitconfig.Messages] != "" || t.Attributes[limitconfig.Bytes] != ""
	d.mergeable = d.window == nil && !d.needsExtraChecks && !refusesSome && !limited && len(name) <= message.MaxTopic
	d.needsExtraChecks = d.needsExtraChecks || t.Perm&config.PermWrite == 0
	if len(p.known) >= store.MaxKnown {
		clear(p.known)
	}
	p.known[t.Name] = d
	return d
}

// destination looks up the topic of a send, and checks that the topic accepts it.
func (p *Pass) destination(r *Request) (*destination, error) {
	d := p.find(r.Topic)
	if p.tx.Admission.Policy.Controlled && !r.internal && !isWithheld(p.sender, r) {
		if err := p.admit(r, d); err != nil {
			return nil, err
		}
	}
	if d == nil {
		return nil, p.unknownTopic(r)
	}
	if r.Parked != 0 && d.queues != nil && r.Parked < d.queues.Created() {
		return nil, refusal.New(refusal.TopicNotFound, "topic[%s] not exist any more: the message was sent to a deleted topic of that name", d.topic.Name)
	}
	if d.needsExtraChecks {
		if err := p.checkRestrictions(r, d); err != nil {
			return nil, err
		}
		if group, ok := message.GroupOfRetryTopic(d.topic.Name); ok && !r.internal {
			return p.retryDestination(r, d, group)
		}
	}
	if p.tx.Config.Permission&config.PermWrite == 0 && d.topic.Order && !r.internal && !(r.Drains && p.tx.Config.WriteBlock.Removes()) {
		return nil, refusal.New(refusal.NoPermission, "the broker[%s] sending message is forbidden", p.tx.Config.Name)
	}
	return d, nil
}

// admit refuses a topic, which is nil if it is missing, or a producer group that is not approved.
func (p *Pass) admit(r *Request, d *destination) error {
	if d != nil && d.admitted && bytes.Equal(d.producer, r.Producer) {
		return nil
	}
	err := p.tx.Admit(nil, admission.Use, admission.Resource{Kind: admission.Producer, Name: r.Producer, Topic: r.Topic})
	if err == nil && d != nil {
		d.admitted, d.producer = true, append(d.producer[:0], r.Producer...)
	}
	if err == nil {
		return nil
	}
	if group, ok := message.GroupOfRetryTopic(string(r.Topic)); ok {
		return p.admitRetry(r, group, err)
	}
	return err
}

// admitRetry decides on a send to a retry topic that the permits have refused. The group's members need no approval as producers, and neither do
// the tools of those who may send its dead letters again.
func (p *Pass) admitRetry(r *Request, group string, refused error) error {
	if err := p.tx.Admit(nil, admission.Use, admission.Topic.Named(string(r.Topic))); err != nil {
		return err
	}
	inner, tool := string(r.Producer) == clients.InnerProducer, admission.IsToolProducer(r.Producer)
	switch c := r.Caller; {
	case c == nil:
	case (c.Client() != nil || inner || string(r.Producer) == group) && p.senders.IsMember(c, group):
		return nil
	case tool && !inner && admission.Permits(&p.tx.Admission, &c.Identity, admission.Redeliver, admission.Group.Named(group)):
		return nil
	}
	if tool { // nobody can apply for such a group
		return refusal.New(refusal.NoPermission, "in the environment %s, only members of group %s, approved producer groups and operators may send to %s",
			p.tx.Admission.Policy.Environment, group, r.Topic)
	}
	return refused
}

// unknownTopic returns the error for a send to a missing topic: ErrCold if the topic may be created, and otherwise a refusal.
func (p *Pass) unknownTopic(r *Request) error {
	name := string(r.Topic)
	if err := message.ValidTopic(name); err != nil && message.ValidLight(name) != nil {
		return &refusal.Error{Reason: refusal.InvalidName, Text: err.Error()}
	}
	if sendForbidden(name) {
		return refusal.New(refusal.TopicForbidden, "Sending message to topic[%s] is forbidden.", name)
	}
	return store.ErrCold // it may be made
}

// sendForbidden reports whether clients may not send to a topic. Delayed messages lie
// in the timer topic, and what says when they are due is the broker's to write.
func sendForbidden(topic string) bool {
	return message.SendForbidden(topic) || topic == message.TopicTimer
}

// AttributeShard names the one shard of a cluster that has a topic's queues. Without it each has some.
const AttributeShard = entry.AttributeShard

func (p *Pass) elsewhere(t *topic.Topic) bool {
	home := t.Attributes[AttributeShard]
	return home != "" && home != p.store.Config().Name
}

// checkRestrictions makes the checks for a topic that accepts only some sends, such as a system topic or one whose writes are blocked.
func (p *Pass) checkRestrictions(r *Request, d *destination) error {
	if sendForbidden(d.topic.Name) && !r.internal {
		return refusal.New(refusal.TopicForbidden, "Sending message to topic[%s] is forbidden.", d.topic.Name)
	}
	if p.elsewhere(d.topic) && !r.internal {
		return refusal.New(refusal.TopicNotFound, "topic[%s] not exist on %s: its attribute shard keeps it on %s", d.topic.Name, p.tx.Config.Name, d.topic.Attributes[AttributeShard])
	}
	if err := p.checkWriteBlock(r, d.owner); err != nil {
		return err
	}
	// As in RocketMQ, the route keeps ordinary sends from a read-only topic, so a client with an old route is still served.
	if unrouted := r.Atomic || r.Reply || d.owner != d.topic.Name; unrouted && !r.internal {
		return checkWritable(&d.topic.Topic)
	}
	return nil
}

// checkWriteBlock refuses a request for a topic while the shard is being removed or imported.
func (p *Pass) checkWriteBlock(r *Request, topic string) error {
	switch h := p.tx.Config.WriteBlock; {
	case !h.Covers(topic), r.internal && !h.All, r.Drains && h.Removes():
		return nil
	case h.Removes():
		return refusal.New(refusal.Unavailable, "the broker[%s] takes no more messages, because it is being removed: get the topic's route again", p.tx.Config.Name)
	}
	return refusal.New(refusal.Unavailable, "the broker[%s] takes no messages of topic %s yet, because it is being imported: see `metaq import rocketmq status`",
		p.tx.Config.Name, topic)
}

func checkWritable(t *entry.Topic) error {
	if t.Perm&config.PermWrite != 0 {
		return nil
	}
	return refusal.New(refusal.NoPermission, "the topic[%s] sending message is forbidden: its permission is read-only on this shard", t.Name)
}

// retryDestination is the retry topic of a group, or its dead-letter topic for a message that is not to be tried again.
func (p *Pass) retryDestination(r *Request, d *destination, name string) (*destination, error) {
	if r.Batch {
		return nil, refusal.New(refusal.MessageIllegal, "a batch cannot be sent to the retry topic %s", d.topic.Name)
	}
	g := p.store.Groups.Get([]byte(name))
	if g == nil {
		if p.tx.Config.MayCreateGroup(name) {
			return nil, store.ErrCold
		}
		return nil, refusal.Missing(refusal.GroupNotFound, "subscription group not exist, %s", name)
	}
	if why := p.deadLetterReason(r, &g.Group); why != "" {
		dead := p.find([]byte(message.DLQTopic(name)))
		if dead == nil {
			return nil, store.ErrCold
		}
		r.QueueID, r.dead = 0, why
		return dead, nil
	}
	if text, ok := message.Property(r.Properties, failure.PropertyAfter); ok { // other servers go by the delay level
		if ms, err := strconv.ParseInt(string(text), 10, 64); err == nil {
			r.Properties = DelayedBy(r.Properties, min(ms, p.tx.Config.MaxTimer.Milliseconds()))
		}
	}
	return d, nil
}

// deadLetterReason returns why a message for the retry topic of g goes to the dead letters instead, or "". Either its attempts are used up,
// or the group consumes in order (it holds queue locks) and sends back only what it gives up.
func (s *Service) deadLetterReason(r *Request, g *entry.Group) string {
	if r.internal {
		return ""
	}
	limit := g.RetryMaxTimes
	if r.MaxReconsume >= 0 {
		limit = r.MaxReconsume
	}
	switch {
	case r.Reconsumed > limit && (s.Blocked == nil || !s.Blocked(g)):
		return MaxAttempts
	case s.locks.Held(g.Name):
		return GivenUp
	}
	return ""
}

func (p *Pass) chooseQueue(r *Request, d *destination) (int32, error) {
	n := max(d.topic.WriteQueues, d.topic.ReadQueues)
	if r.QueueID >= n && (r.internal || r.accepted != 0) && n > 0 {
		return r.QueueID % n, nil // the topic has shrunk while the message was delayed
	}
	if r.QueueID >= n {
		return 0, refusal.New(refusal.InvalidQueue, "request queueId[%d] is illegal, topic %s has %d queues", r.QueueID, d.topic.Name, n)
	}
	if r.QueueID >= 0 {
		return r.QueueID, nil
	}
	if d.topic.WriteQueues <= 0 {
		return 0, refusal.New(refusal.InvalidQueue, "topic %s has no queue to write to", d.topic.Name)
	}
	return rand.Int32N(d.topic.WriteQueues), nil
}

// ensureDestination makes the topic that a message is sent to, if it may be made.
func (s *Service) ensureDestination(ctx context.Context, sender *admission.Identity, r *Request) error {
	name := string(r.Topic)
	if isWithheld(sender, r) {
		return s.registry.EnsureQueue(ctx, name)
	}
	if message.IsLight(name) {
		return nil // see EnsureLights
	}
	if _, ok := s.store.Topic(name); ok && r.internal { // it may be a retry topic of pops, which names no group
		return nil
	}
	if group, ok := message.GroupOfRetryTopic(name); ok {
		g, err := s.registry.EnsureRetry(ctx, group, name)
		if err != nil || s.deadLetterReason(r, &g) == "" {
			return err
		}
		return s.registry.EnsureQueue(ctx, message.DLQTopic(group))
	}
	return s.registry.FromTemplate(ctx, name, string(r.DefaultTopic), r.DefaultQueues, r.BornHost)
}
