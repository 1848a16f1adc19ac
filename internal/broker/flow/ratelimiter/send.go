package ratelimiter

import (
	"bytes"
	"fmt"
	"time"

	"github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/topic"
	"github.com/metaqio/metaq/message"
)

const (
	// MaxWait is the longest that a send waits for a limit. The Java client allows 3 s for all attempts together.
	MaxWait = time.Second
	// RefusalDelay is how long a refusal is delayed, because official clients retry at once.
	RefusalDelay = 200 * time.Millisecond
)

// Pass applies the rate limits to the sends of one [store.Tx]. It implements [admission.Limiter] and never blocks.
type Pass struct {
	*Service
	tx  *store.Tx
	now time.Duration // of this pass; zero until it is needed

	// The Tx version and the limiter generation for which the cached lookups are valid.
	version, known int64
	targets        map[string]*target
	last           *target
	user           string
	rate           limitconfig.Rate
	userLimiter    *limiter
}

// NewPass returns a Pass that applies the rate limits within tx.
func (s *Service) NewPass(tx *store.Tx) *Pass {
	return &Pass{Service: s, tx: tx, targets: map[string]*target{}}
}

// Begin is to be called each time that the Tx begins again.
func (p *Pass) Begin() {
	p.now = 0
	if generation := p.generation.Load(); p.version != p.tx.Version || p.known != generation {
		p.version, p.known, p.last, p.user, p.rate, p.userLimiter = p.tx.Version, generation, nil, "", limitconfig.Rate{}, nil
		clear(p.targets)
	}
}

// target is the cached information about a topic that rate limiting needs.
type target struct {
	name       []byte
	topic      *topic.Topic // nil: it does not exist
	rate       limitconfig.Rate
	importance Importance
	oneShard   bool
	exempt     bool // consumers send messages back to it
	replies    bool // it is the topic of replies
	trace      bool
	limiter    *limiter // nil until it is needed
}

// missing stands for all topics that do not exist.
var missing = target{importance: Normal}

func (p *Pass) target(name []byte) *target {
	if p.last != nil && bytes.Equal(p.last.name, name) {
		return p.last
	}
	name = admission.OwnerTopic(name)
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
		t.replies = found.Name == message.ReplyTopic(p.tx.Config.Cluster)
		p.targets[found.Name] = t
	}
	p.last = t
	return t
}

func targetOf(t *topic.Topic) *target {
	importance := importanceOf(t.Attributes[limitconfig.Importance])
	trace := admission.IsTraceTopic([]byte(t.Name))
	return &target{
		name: []byte(t.Name), topic: t, rate: limitconfig.RateOf(t.Attributes), importance: importance, oneShard: t.Attributes[entry.AttributeShard] != "",
		exempt: message.IsRetryTopic(t.Name) || message.IsDLQTopic(t.Name), trace: trace && importance != High,
	}
}

// Importance returns the importance of the named topic.
func (p *Pass) Importance(name []byte) Importance { return p.target(name).importance }

// Unlimited implements [admission.Limiter]. It knows only the topic and the user of the send before.
func (p *Pass) Unlimited(topic []byte, user string) bool {
	t := p.last
	return t != nil && t.rate == limitconfig.Rate{} && p.rate == limitconfig.Rate{} && user == p.user && p.node.Step() < limitconfig.StepReads && bytes.Equal(t.name, topic)
}

// limitersOf returns the limiters of a topic and a user, or nil for one that does not apply, and the number of shards that share their rates.
func (p *Pass) limitersOf(t *target, user string, load *admission.Load) (list [2]*limiter, shards int64) {
	if user != p.user {
		p.user, p.rate, p.userLimiter = user, p.userRate(user), nil
	}
	byTopic, byUser := t.rate != limitconfig.Rate{} || p.node.Step() >= limitconfig.StepReads && t.topic != nil, p.rate != limitconfig.Rate{}
	if !byTopic && !byUser || t.exempt || t.replies && load.Reply {
		return list, 0
	}
	if p.now == 0 {
		p.now = p.node.now()
	}
	if byTopic {
		if t.limiter == nil {
			t.limiter = p.limiter(subject{kind: topicKind, name: t.topic.Name}, p.now)
		}
		list[0] = t.limiter
	}
	if byUser {
		if p.userLimiter == nil {
			p.userLimiter = p.limiter(subject{kind: userKind, name: user}, p.now)
		}
		list[1] = p.userLimiter
	}
	if t.oneShard {
		return list, 1
	}
	return list, p.shardCount(p.now)
}

// lock locks a limiter of a send to a topic, and gives the limiter its current rates.
func (p *Pass) lock(l *limiter, t *target, shards int64) {
	l.mu.Lock()
	l.used = p.now
	l.setShards(shards)
	if l.kind == topicKind {
		l.setRate(p.now, t.rate)
		l.buckets[paceBucket].SetRate(p.now, float64(p.node.paceOf(t.importance)))
	} else {
		l.setRate(p.now, p.rate)
	}
}

// Delay implements [admission.Limiter]. It allocates only for a refusal, and when a limit is first used.
func (p *Pass) Delay(user string, load admission.Load) (wait time.Duration, _ error) {
	var slowest *limiter
	var index int
	for i := range load.Len() {
		t := p.target(load.At(i).Topic)
		list, shards := p.limitersOf(t, user, &load)
		if l := list[0]; l != nil && t.trace && p.node.Step() >= limitconfig.StepReads {
			return 0, p.refuseTrace(l, &load)
		}
		for _, l := range list {
			if l == nil {
				continue
			}
			p.lock(l, t, shards)
			if k, debt := l.longest(p.now); debt > wait {
				slowest, index, wait = l, k, debt
			}
			l.mu.Unlock()
		}
	}
	if slowest == nil {
		return 0, nil
	}
	return p.reserveOrRefuse(slowest, index, wait, &load)
}

// reserveOrRefuse reserves the memory of a load that has to wait for a bucket, or refuses the load.
func (p *Pass) reserveOrRefuse(l *limiter, index int, wait time.Duration, load *admission.Load) (time.Duration, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := &l.buckets[index].delays
	if index == paceBucket {
		p.node.paced.Store(true)
		wait += paceTick - (p.now+wait)%paceTick
	}
	if mayWait := wait <= MaxWait && !load.NoWait; !mayWait || !p.node.Reserve(load.Memory) {
		p.countRefusal(load, d)
		return 0, p.overload(l, index, wait, mayWait)
	}
	d.record(p.now)
	d.delayed++
	d.waited += wait
	return wait, nil
}

func (p *Pass) refuseTrace(l *limiter, load *admission.Load) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.used = p.now
	p.countRefusal(load, &l.buckets[paceBucket].delays)
	return errTraces
}

// Charge implements [admission.Limiter].
func (p *Pass) Charge(user string, load admission.Load) { p.take(user, &load, 1) }

// Refund implements [admission.Limiter].
func (p *Pass) Refund(user string, load admission.Load) { p.take(user, &load, -1) }

func (p *Pass) take(user string, load *admission.Load, sign int) {
	for i := range load.Len() {
		t := p.target(load.At(i).Topic)
		list, shards := p.limitersOf(t, user, load)
		if shards == 0 {
			continue
		}
		messages, size := amount(load.At(i))
		for _, l := range list {
			if l == nil {
				continue
			}
			p.lock(l, t, shards)
			l.take(p.now, sign*messages, sign*size)
			if l.kind == topicKind && p.node.Step() >= limitconfig.StepReads {
				p.node.weigh(&l.load, t.importance, sign*weight(messages, size))
			}
			l.mu.Unlock()
		}
	}
}

// amount is the number of messages, and the bytes of their bodies as they were sent, with properties that exceed a record.
func amount(s *admission.Part) (messages, size int) {
	if !s.Batch {
		return 1, len(s.Body) + largeOnly(s.PropertyBytes)
	}
	members := message.NewBatchReader(s.Body)
	for _, body, props, ok := members.Next(); ok; _, body, props, ok = members.Next() {
		messages, size = messages+1, size+len(body)+largeOnly(len(props))
	}
	return messages, size
}

func largeOnly(propertyBytes int) int {
	if propertyBytes > message.MaxProperties {
		return propertyBytes
	}
	return 0
}

func (p *Pass) countRefusal(load *admission.Load, d *delays) {
	d.record(p.now)
	d.refused++
	if load.OneWay {
		d.dropped++
	}
}

var errTraces = &refusal.Error{
	Reason: refusal.Busy, Limit: limitconfig.Degradation, Setting: "degradation-step", RetryAfter: stepDownAfter,
	Text: "[OVERLOAD]the server is degraded and stores no traces (degradation-step)",
}

// overload returns the refusal for a send that would have to wait too long for a bucket. crowded means that there is no memory for the send
// to wait.
func (p *Pass) overload(l *limiter, index int, wait time.Duration, crowded bool) *refusal.Error {
	b := &l.buckets[index]
	why := &refusal.Error{Reason: refusal.Busy, Limit: bucketNames[index], RetryAfter: max(wait-RefusalDelay, RefusalDelay).Round(time.Millisecond)}
	var cause string
	switch index {
	case messageBucket:
		cause = "is over its limit of " + limitconfig.DescribeMessages(b.Rate())
	case byteBucket:
		cause = fmt.Sprintf("is over its limit of %s a second", units.FormatSize(int64(b.Rate())))
	default:
		cause, why.Setting = "is paced, because the server is overloaded and other topics are more important", "degradation-step"
	}
	if b.shards > 1 {
		cause += fmt.Sprintf(", which %d shards share evenly", b.shards)
	}
	cause += " (" + why.Limit + ")"
	if crowded {
		cause, why.Setting = cause+", and too many sends wait already (max-held-bytes)", "max-held-bytes"
	}
	why.Text = fmt.Sprintf("[OVERLOAD]%s %s %s: nothing was stored, try again in %s", l.kind, l.name, cause, units.FormatDuration(why.RetryAfter))
	return why
}
