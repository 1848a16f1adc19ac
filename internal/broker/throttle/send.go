package throttle

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/broker/limits"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/broker/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/topic"
	"github.com/metaqio/metaq/message"
)

const (
	// MaxWait is the longest that a send waits for a limit. The Java client allows 3 s for all attempts together.
	MaxWait = time.Second
	// RefusalDelay is how long a refusal is held back, because official clients retry at once.
	RefusalDelay = 200 * time.Millisecond
)

// Send is a request as limits see it.
type Send struct {
	Topic  []byte
	User   string // "": anonymous
	Body   []byte
	Batch  bool
	OneWay bool
	Size   int // in memory, while it is held
	// Count and Bytes stand for Body in a request whose messages lie apart.
	Count, Bytes int
}

// Verdict is what becomes of a send. The zero value lets it pass.
type Verdict struct {
	// Wait is how long the send is to be held. If it is positive, the send's Size is reserved: see [Node.Release].
	Wait time.Duration
	// Refusal, if set, is to be told after RefusalDelay.
	Refusal *refusal.Error
}

// Pass decides on the sends of a Tx. It never blocks.
type Pass struct {
	*Service
	tx  *store.Tx
	now time.Duration // of this pass; zero until it is needed

	// What is known in one version of the Tx, and one generation of the limiters.
	version, known int64
	targets        map[string]*target
	last           *target
	user           string
	rate           limits.Rate
	userLimiter    *limiter
}

// In makes the pass that goes with a Tx.
func (s *Service) In(tx *store.Tx) *Pass {
	return &Pass{Service: s, tx: tx, targets: map[string]*target{}}
}

// Begin begins a pass.
func (p *Pass) Begin() {
	p.now = 0
	if generation := p.generation.Load(); p.version != p.tx.Version || p.known != generation {
		p.version, p.known, p.last, p.user, p.rate, p.userLimiter = p.tx.Version, generation, nil, "", limits.Rate{}, nil
		clear(p.targets)
	}
}

// target is a topic as limits need it.
type target struct {
	name       []byte
	topic      *topic.Topic // nil: it does not exist
	rate       limits.Rate
	importance Importance
	oneShard   bool
	exempt     bool // consumers send messages back to it
	trace      bool
	limiter    *limiter // nil until it is needed
}

// missing stands for all topics that do not exist.
var missing = target{importance: Normal}

func (p *Pass) target(name []byte) *target {
	if p.last != nil && bytes.Equal(p.last.name, name) {
		return p.last
	}
	t := p.targets[string(name)]
	if t == nil {
		found := p.store.TopicOf(name)
		if found == nil {
			if bytes.HasPrefix(name, []byte(message.RetryPrefix)) {
				return &target{importance: Normal, exempt: true}
			}
			return &missing
		}
		if len(p.targets) >= store.MaxKnown {
			clear(p.targets)
		}
		t = targetOf(found)
		p.targets[found.Name] = t
	}
	p.last = t
	return t
}

func targetOf(t *topic.Topic) *target {
	importance := importanceOf(t.Attributes[limits.Importance])
	trace := t.Name == message.TopicTrace || strings.HasPrefix(t.Name, message.SystemTopicPrefix+"TRACE_DATA_")
	return &target{
		name: []byte(t.Name), topic: t, rate: limits.RateOf(t.Attributes), importance: importance, oneShard: t.Attributes[entry.AttributeShard] != "",
		exempt: message.IsRetryTopic(t.Name) || message.IsDLQTopic(t.Name), trace: trace && importance != High,
	}
}

// Importance is that of a topic.
func (p *Pass) Importance(name []byte) Importance { return p.target(name).importance }

// Unlimited says that Decide would let a send pass and charge nothing. It knows that only for the topic and the user of the send before.
func (p *Pass) Unlimited(topic []byte, user string) bool {
	t := p.last
	return t != nil && t.rate == limits.Rate{} && p.rate == limits.Rate{} && user == p.user && p.node.Step() < limits.StepReads && bytes.Equal(t.name, topic)
}

// Decide charges a send to its topic and its user, unless it refuses the send. It allocates only for a refusal, and when a limit is first used.
func (p *Pass) Decide(s *Send) Verdict {
	t := p.target(s.Topic)
	if s.User != p.user {
		p.user, p.rate, p.userLimiter = s.User, p.userRate(s.User), nil
	}
	step := p.node.Step()
	byTopic, byUser := t.rate != limits.Rate{} || step >= limits.StepReads && t.topic != nil, p.rate != limits.Rate{}
	if !byTopic && !byUser || t.exempt {
		return Verdict{}
	}
	if p.now == 0 {
		p.now = p.node.now()
	}
	var both [2]*limiter
	list := both[:0]
	if byTopic {
		if t.limiter == nil {
			t.limiter = p.limiter(subject{kind: topicKind, name: t.topic.Name}, p.now)
		}
		list = append(list, t.limiter)
	}
	if byUser {
		if p.userLimiter == nil {
			p.userLimiter = p.limiter(subject{kind: userKind, name: s.User}, p.now)
		}
		list = append(list, p.userLimiter)
	}
	shards := int64(1)
	if !t.oneShard {
		shards = p.shardCount(p.now)
	}
	for _, l := range list {
		l.mu.Lock()
		l.used = p.now
		l.setShards(shards)
	}
	v := p.decide(s, t, list, step)
	for _, l := range list {
		l.mu.Unlock()
	}
	return v
}

// decide is Decide with the limiters locked.
func (p *Pass) decide(s *Send, t *target, list []*limiter, step int) (v Verdict) {
	if t.trace && step >= limits.StepReads {
		p.countRefusal(s, &t.limiter.buckets[paceBucket].delays)
		return Verdict{Refusal: errTraces}
	}
	var slowest *limiter
	var index int
	for _, l := range list {
		if l.kind == topicKind {
			l.setRate(p.now, t.rate)
			l.buckets[paceBucket].SetRate(p.now, float64(p.node.paceOf(t.importance)))
		} else {
			l.setRate(p.now, p.rate)
		}
		if i, wait := l.longest(p.now); wait > v.Wait {
			slowest, index, v.Wait = l, i, wait
		}
	}
	if slowest != nil {
		d := &slowest.buckets[index].delays
		if index == paceBucket {
			p.node.paced.Store(true)
			v.Wait += paceTick - (p.now+v.Wait)%paceTick
		}
		if v.Wait > MaxWait || !p.node.Reserve(s.Size) {
			p.countRefusal(s, d)
			return Verdict{Refusal: p.overload(slowest, index, v.Wait)}
		}
		d.note(p.now)
		d.delayed++
		d.waited += v.Wait
	}
	messages, size := s.amount()
	for _, l := range list {
		l.take(p.now, messages, size)
		if l.kind == topicKind && step >= limits.StepReads {
			p.node.weigh(&l.load, t.importance, weight(messages, size))
		}
	}
	return v
}

// amount is the number of messages, and the bytes of their bodies as they were sent.
func (s *Send) amount() (messages, size int) {
	if s.Count > 0 {
		return s.Count, s.Bytes
	}
	if !s.Batch {
		return 1, len(s.Body)
	}
	members := message.NewBatchReader(s.Body)
	for _, body, _, ok := members.Next(); ok; _, body, _, ok = members.Next() {
		messages, size = messages+1, size+len(body)
	}
	return messages, size
}

func (p *Pass) countRefusal(s *Send, d *delays) {
	d.note(p.now)
	if d.refused++; s.OneWay {
		d.dropped++
	}
}

var errTraces = &refusal.Error{
	Reason: refusal.Busy, Limit: limits.Degradation, Setting: "degradation-step", RetryAfter: stepDownAfter,
	Text: "[OVERLOAD]the server is degraded and stores no traces (degradation-step)",
}

// overload is the refusal of a send that would have to wait so long for a bucket.
func (p *Pass) overload(l *limiter, index int, wait time.Duration) *refusal.Error {
	b := &l.buckets[index]
	why := &refusal.Error{Reason: refusal.Busy, Limit: bucketNames[index], RetryAfter: max(wait-RefusalDelay, RefusalDelay).Round(time.Millisecond)}
	var cause string
	switch index {
	case messageBucket:
		cause = fmt.Sprintf("is over its limit of %d messages a second", int64(b.Rate()))
	case byteBucket:
		cause = fmt.Sprintf("is over its limit of %s a second", units.FormatSize(int64(b.Rate())))
	default:
		cause, why.Setting = "is paced, because the server is overloaded and other topics are more important", "degradation-step"
	}
	if b.shards > 1 {
		cause += fmt.Sprintf(", which %d shards share evenly", b.shards)
	}
	cause += " (" + why.Limit + ")"
	if wait <= MaxWait {
		cause, why.Setting = cause+", and too many sends wait already (max-held-bytes)", "max-held-bytes"
	}
	why.Text = fmt.Sprintf("[OVERLOAD]%s %s %s: nothing was stored, try again in %s", l.kind, l.name, cause, units.FormatDuration(why.RetryAfter))
	return why
}
