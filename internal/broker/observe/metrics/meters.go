package metrics

import (
	"cmp"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/stats"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// The meters serve tools that ask for rates (RocketMQ: BrokerStatsManager). The input of topics is read from their queues every ten
// seconds, so sends do no counting. Pulls count once for each response.

// What is metered, by RocketMQ's names.
const (
	StatTopicPuts  = "TOPIC_PUT_NUMS"
	StatTopicBytes = "TOPIC_PUT_SIZE"
	StatGroupGets  = "GROUP_GET_NUMS"
	StatGroupBytes = "GROUP_GET_SIZE"
	StatSendBacks  = "SNDBCK_PUT_NUMS"
	StatBrokerPuts = "BROKER_PUT_NUMS"
	StatBrokerGets = "BROKER_GET_NUMS"
)

// meterKey names what is metered: a set by the name of its numbers, and a topic, topic@group or cluster in it.
type meterKey struct{ set, key string }

// tally counts messages and their bytes. It is safe for concurrent use.
type tally struct {
	count, bytes stats.Counter
	committed    stats.Counter // the part of count that is known only from commits
	dropped      atomic.Bool   // the meters have forgotten the tally, so whoever remembers it has to ask again
	probe        Probe
}

func (t *tally) add(count int, bytes int) {
	t.count.Add(int64(count))
	t.bytes.Add(int64(bytes))
}

func (t *tally) reading(at int64) stats.Reading {
	return stats.Reading{At: at, Count: t.count.Load(), Bytes: t.bytes.Load()}
}

// Meters measure a broker's message rates by topic and group.
type Meters struct {
	Stats Stats

	store   *store.Store
	history history

	warnings warnings

	mu      sync.Mutex // guards the following
	tallies map[meterKey]*tally
	meters  map[meterKey]*stats.Meter
	last    map[string]stats.Reading // of topics, at the last tick; nil before the first one
	groups  map[string]bool          // that existed then
	applied message.Position         // of the log, when those two were read
	ticked  int64                    // ms, the last tick

	latencies map[string]*Latencies // by group
	jumps     map[string]jump       // by group
}

// New creates the meters of a store.
func New(st *store.Store) *Meters {
	return &Meters{store: st, latencies: map[string]*Latencies{}, jumps: map[string]jump{}}
}

// tally finds what counts for a key. Each subscription may have one for gets and one for send-backs; further ones are not kept.
func (m *Meters) tally(set, topic, group string) *tally {
	m.mu.Lock()
	defer m.mu.Unlock()
	k := meterKey{set, statKey(topic, group)}
	t := m.tallies[k]
	if t == nil {
		if m.tallies == nil {
			m.tallies = map[meterKey]*tally{}
		}
		t = &tally{}
		if set == StatGroupGets && topic != message.LightPrefix {
			m.latencies[group] = cmp.Or(m.latencies[group], &Latencies{})
			t.probe.store, t.probe.times = m.store, m.latencies[group]
		}
		if len(m.tallies) < 2*m.store.Config().MaxSubscriptions {
			m.tallies[k] = t
		}
	}
	return t
}

// statKey is the key of a group in a topic.
func statKey(topic, group string) string { return topic + "@" + group }

// Tick takes readings of everything.
func (m *Meters) Tick() {
	m.sample()
	m.forgetWarnings()
	now := m.store.Now()
	totals := m.totals(now)
	m.mu.Lock()
	puts, groups, applied := m.last, m.groups, m.applied
	m.mu.Unlock()
	idle := puts != nil && applied == m.store.Shard.Applied() // the readings change only with the log
	if !idle {
		puts, groups, applied = m.topicReadings(now)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.meters == nil {
		m.meters = map[meterKey]*stats.Meter{}
	}
	if idle {
		m.repeatPuts(now)
	} else {
		m.takePuts(puts)
	}
	for k, t := range m.tallies {
		topic, group, _ := strings.Cut(k.key, "@")
		if _, there := puts[topic]; !there || !groups[group] && group != NoGroup {
			t.dropped.Store(true)
			delete(m.tallies, k)
			delete(m.meters, k)
			continue
		}
		if r := t.reading(now); r.Count > 0 { // else the group has only committed
			m.take(k, stats.Reading{At: m.ticked}, r)
			t.probe.tick(r.Count)
		}
	}
	maps.DeleteFunc(m.latencies, func(group string, _ *Latencies) bool { return !groups[group] })
	maps.DeleteFunc(m.jumps, func(group string, j jump) bool { return !groups[group] || time.Since(j.at) > sample.Recent })
	for _, r := range totals {
		m.take(r.meterKey, stats.Reading{}, r.Reading)
	}
	m.last, m.groups, m.applied, m.ticked = puts, groups, applied, now
	m.forget(puts)
}

// takePuts gives new readings to the meters of topics. A topic gets a meter with its first message. REQUIRES: m.mu.
func (m *Meters) takePuts(puts map[string]stats.Reading) {
	for topic, r := range puts {
		before, known := m.last[topic]
		k := meterKey{StatTopicPuts, topic}
		if !known || before.Count > r.Count { // made, or made anew, since the last tick
			before = stats.Reading{}
			delete(m.meters, k)
		}
		before.At = m.ticked
		if m.last != nil && (before.Count != r.Count || m.meters[k] != nil) {
			m.take(k, before, r)
		}
	}
}

// repeatPuts gives the meters of topics their last readings again. REQUIRES: m.mu.
func (m *Meters) repeatPuts(now int64) {
	for k, meter := range m.meters {
		if k.set == StatTopicPuts {
			r := m.last[k.key]
			r.At = now
			meter.Take(r)
		}
	}
}

// take gives a reading to a meter; a new one gets the reading before, too.
func (m *Meters) take(k meterKey, before, r stats.Reading) {
	meter := m.meters[k]
	if meter == nil {
		meter = &stats.Meter{}
		m.meters[k] = meter
		if before.At > 0 {
			meter.Take(before)
		}
	}
	meter.Take(r)
}

// forget drops the meters of topics that are gone, or have not moved for a day. REQUIRES: m.mu.
func (m *Meters) forget(topics map[string]stats.Reading) {
	for k, meter := range m.meters {
		if _, there := topics[k.key]; k.set == StatTopicPuts && (!there || meter.Idle()) {
			delete(m.meters, k)
		}
	}
}

// total is what the whole broker has counted.
type total struct {
	meterKey
	stats.Reading
}

func (m *Meters) totals(at int64) [2]total {
	cluster := m.store.Config().Cluster
	return [...]total{
		{meterKey{StatBrokerPuts, cluster}, stats.Reading{At: at, Count: m.Stats.Sends.Load(), Bytes: m.Stats.SendBytes.Load()}},
		{meterKey{StatBrokerGets, cluster}, stats.Reading{At: at, Count: m.Stats.Pulled.Load(), Bytes: m.Stats.PulledBytes.Load()}},
	}
}

// topicReadings reads what was ever put into each topic, as far as the process knows: all messages, and the bytes since it
// began. It also tells which groups there are, and up to where the log was applied.
func (m *Meters) topicReadings(at int64) (puts map[string]stats.Reading, groups map[string]bool, applied message.Position) {
	m.store.Shard.RLock()
	defer m.store.Shard.RUnlock()
	applied = m.store.Shard.Applied()
	puts, groups = make(map[string]stats.Reading, m.store.Topics.Len()), make(map[string]bool, m.store.Groups.Len())
	for name := range m.store.Topics.Names() {
		puts[name] = m.topicReading(name, at)
	}
	for name := range m.store.Groups.Names() {
		groups[name] = true
	}
	return puts, groups, applied
}

// topicReading is topicReadings for one topic. REQUIRES: the state lock, shared.
func (m *Meters) topicReading(name string, at int64) stats.Reading {
	r := stats.Reading{At: at}
	t := m.store.Queues.Topic([]byte(name))
	if t == nil {
		return r
	}
	for _, q := range t.Queues {
		r.Count += int64(q.End())
		r.Bytes += q.Bytes()
	}
	return r
}

// Rates are the averages of something over the last minute, hour and day.
type Rates struct {
	Minute, Hour, Day Rate
}

// Rate is the total, the rate per second and the average per event over one period.
type Rate struct {
	Sum       int64
	PerSecond float64
	Average   float64
}

// Rates returns the rates of one statistic. name is StatTopicPuts or a related constant. key is a topic, "topic@group" or, for broker-wide
// statistics, the cluster name. If nothing has been counted yet, it returns the same error as RocketMQ.
func (m *Meters) Rates(name, key string) (Rates, error) {
	set, bytes := name, false
	switch name {
	case StatTopicBytes:
		set, bytes = StatTopicPuts, true
	case StatGroupBytes:
		set, bytes = StatGroupGets, true
	case StatTopicPuts, StatGroupGets, StatSendBacks, StatBrokerPuts, StatBrokerGets:
	default:
		return Rates{}, refusal.New(refusal.Internal, "The stats <%s> not exist", name)
	}
	now, known := m.reading(set, key)
	m.mu.Lock()
	defer m.mu.Unlock()
	k := meterKey{set, key}
	meter := m.meters[k]
	if meter == nil { // it has begun since the last tick, perhaps
		meter = &stats.Meter{}
		before := m.last[key]
		if set != StatTopicPuts {
			before = stats.Reading{}
		}
		before.At = m.ticked
		if known && m.ticked > 0 && before.Count < now.Count {
			meter.Take(before)
		} else {
			return Rates{}, refusal.New(refusal.Internal, "The stats <%s> <%s> not exist", name, key)
		}
	}
	rate := func(g stats.Growth) Rate { return rateOf(g, bytes) }
	return Rates{rate(meter.Minute(now)), rate(meter.Hour(now)), rate(meter.Day(now))}, nil
}

func rateOf(g stats.Growth, bytes bool) Rate {
	n := g.Count
	if bytes {
		n = g.Bytes
	}
	r := Rate{Sum: n, PerSecond: g.PerSecond(n)}
	if g.Count > 0 {
		r.Average = float64(n) / float64(g.Count)
	}
	return r
}

// reading reads the counters behind a key at the moment; known is false when there are none.
func (m *Meters) reading(set, key string) (r stats.Reading, known bool) {
	now := m.store.Now()
	switch set {
	case StatTopicPuts:
		m.store.Shard.RLock()
		defer m.store.Shard.RUnlock()
		return m.topicReading(key, now), m.store.Topics.Get([]byte(key)) != nil
	case StatBrokerPuts, StatBrokerGets:
		for _, t := range m.totals(now) {
			if t.meterKey == (meterKey{set, key}) {
				return t.Reading, true
			}
		}
		return r, false
	}
	m.mu.Lock()
	t := m.tallies[meterKey{set, key}]
	m.mu.Unlock()
	if t == nil {
		return r, false
	}
	return t.reading(now), true
}

// perMinute is the rate of messages over the last minute; 0 when nothing has passed.
func (m *Meters) perMinute(name, key string) float64 {
	r, err := m.Rates(name, key)
	if err != nil {
		return 0
	}
	return r.Minute.PerSecond
}

// PutRate is how many messages a second came into a topic during the last minute.
func (m *Meters) PutRate(topic string) float64 { return m.perMinute(StatTopicPuts, topic) }

// GetRate is how many messages a second a group got of topics during the last minute.
func (m *Meters) GetRate(group string, topics []string) (sum float64) {
	counted := map[string]bool{}
	for _, topic := range topics {
		if topic = statsName(topic); !counted[topic] {
			counted[topic] = true
			sum += m.perMinute(StatGroupGets, statKey(topic, group))
		}
	}
	return sum
}

// statsName returns the name under which a topic is counted in statistics. Light queues may be too many to count separately, and a lite
// topic counts as its parent.
func statsName(name string) string {
	if parent, _, ok := queue.SplitLite(name); ok {
		return parent
	}
	if message.IsLight(name) {
		return message.LightPrefix
	}
	return name
}

// CountSendBack counts a message of so many bytes that a group is to try again.
func (m *Meters) CountSendBack(topic, group string, bytes int) {
	m.Stats.SendBacks.Add(1)
	m.tally(StatSendBacks, topic, group).add(1, bytes)
}
