package cluster

import (
	"maps"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/cluster/placement"
)

const (
	// A shard's rate is the moving average of about loadSamples measurements, which are loadPeriod apart.
	loadPeriod, loadSamples = 10 * time.Second, 30
	// minTopicRate is the least that is expected of a new topic on each of its shards, in bytes a second.
	minTopicRate = 64 << 10
)

// loadMeter derives the load of the shards from the states of their leaders.
type loadMeter struct {
	mu       sync.Mutex // guards the following
	measured time.Time
	shards   map[string]shardLoad
}

type shardLoad struct {
	placement.Load
	expected float64 // of the topics that were put on the shard too recently to be measured
	samples  int
	position int64
	at       time.Time
}

// measure takes a sample if that is due.
func (m *loadMeter) measure(v *view, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.measured) < loadPeriod {
		return
	}
	m.measured = now
	maps.DeleteFunc(m.shards, func(_ string, s shardLoad) bool { return now.Sub(s.at) > loadSamples*loadPeriod })
	for _, p := range v.peers {
		for name, r := range p.Replicas {
			if s := m.shards[name]; r.Leading && s.at != now {
				m.shards[name] = s.next(r, now)
			}
		}
	}
}

func (s shardLoad) next(leader replicaState, now time.Time) shardLoad {
	if s.position > 0 && leader.Applied >= s.position {
		s.samples = min(s.samples+1, loadSamples)
		s.Rate += (float64(leader.Applied-s.position)/now.Sub(s.at).Seconds() - s.Rate) / float64(s.samples)
	}
	s.expected -= s.expected / loadSamples
	s.position, s.at, s.Size = leader.Applied, now, leader.Applied-leader.LogStart-leader.Saved
	return s
}

func (m *loadMeter) loads() placement.Loads {
	m.mu.Lock()
	defer m.mu.Unlock()
	loads := make(placement.Loads, len(m.shards))
	for name, s := range m.shards {
		loads[name] = s.Load
	}
	return loads
}

// ChooseShards picks the count shards of a list that have the least load, for a topic.
func (n *Node) ChooseShards(among []string, count int) []string {
	l, m := n.opts.Layout(), &n.meter
	m.mu.Lock()
	defer m.mu.Unlock()
	loads := placement.Loads{}
	for _, name := range among {
		s := m.shards[name]
		loads[name] = placement.Load{Rate: s.Rate + s.expected, Size: s.Size}
	}
	return l.Lightest(loads, among, count)
}

// ExpectTopic counts the load of a new topic on its shards before it is measured, so that topics which are created together lie on different shards.
func (n *Node) ExpectTopic(shards []string) {
	m := &n.meter
	m.mu.Lock()
	defer m.mu.Unlock()
	mean := 0.0
	for _, s := range m.shards {
		mean += s.Rate / float64(len(m.shards))
	}
	for _, name := range shards {
		s, known := m.shards[name]
		if !known {
			s.at = time.Now()
		}
		s.expected += max(minTopicRate, mean/placement.WideShards)
		m.shards[name] = s
	}
}
