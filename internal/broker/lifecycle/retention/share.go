package retention

import (
	"context"
	"fmt"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
)

// retainedUse is one measurement of the disk space of retained topics.
type retainedUse struct {
	topics map[string]sample.RetainedSpace
	bytes  int64
}

// RetainedSpace is the latest measurement of a topic; ok is false unless the topic has a share in retained-max-use.
func (s *Service) RetainedSpace(topic string) (space sample.RetainedSpace, ok bool) {
	space, ok = s.use.Load().topics[topic]
	return space, ok
}

// RetainedBytes returns the bytes of this replica that count towards retained-max-use.
func (s *Service) RetainedBytes() int64 { return s.use.Load().bytes }

// RetainedUse says how much of their share of the disk the retained topics of all shards have.
func (s *Service) RetainedUse() sample.Retained {
	c := s.store.Config()
	r := sample.Retained{Bytes: s.RetainedBytes()}
	if c.RetainedBytes != nil {
		r.Bytes = c.RetainedBytes()
	}
	if r.Bytes > 0 {
		used, free, _ := s.store.Shard.DiskSpace()
		r.Limit = int64(c.RetainedMaxUse * float64(used+free))
	}
	return r
}

// runRetainedWatch measures the retained topics until ctx ends, in at most a fiftieth of the time.
func (s *Service) runRetainedWatch(ctx context.Context) error {
	var topics []*queue.Topic
	changes := int64(-1)
	for pause := time.Duration(0); period.Sleep(ctx, pause+period.Until(s.store.Config().RetentionPeriod)); {
		began := time.Now()
		s.store.Shard.RLock()
		if now := s.store.Topics.Changes() + s.store.Queues.RetentionChanges(); now != changes {
			topics, changes = s.sharingTopics(), now
		}
		s.store.Shard.RUnlock()
		use := &retainedUse{topics: map[string]sample.RetainedSpace{}}
		for _, t := range topics {
			space := s.measureRetained(t)
			use.topics[t.Name], use.bytes = space, use.bytes+space.Stored+space.Reserved
		}
		s.use.Store(use)
		s.refuseRetained()
		pause = 50 * time.Since(began)
	}
	return nil
}

// sharingTopics lists the topics that count towards retained-max-use. Topics that were created compacted have never had a limit, and are
// omitted. REQUIRES: the state lock, shared.
func (s *Service) sharingTopics() (list []*queue.Topic) {
	for name := range s.store.Topics.Names() {
		if t := s.store.Queues.Topic([]byte(name)); t != nil && t.Retained() && !t.CreatedCompacted() {
			list = append(list, t)
		}
	}
	return list
}

// measureRetained estimates a retained topic's disk space, assuming that its messages in the log have the topic's average size.
func (s *Service) measureRetained(t *queue.Topic) sample.RetainedSpace {
	space := sample.RetainedSpace{Stored: sample.RetainedCopies * t.RetainedBytes()}
	if s.Size != nil {
		space.Logged = s.Size(t.Name)
	}
	var all, logged int64
	for id := int32(0); space.Stored > 0; id++ {
		w, ok := s.store.Window(t.Name, id)
		if !ok {
			break
		}
		first, _ := w.Since(s.store.Shard.Log().Start()) // an error gives a lower offset, and so more bytes
		all, logged = all+int64(w.High-w.Logged()), logged+int64(w.High-first)
	}
	if all > 0 {
		space.Logged = int64(float64(space.Logged) * float64(logged) / float64(all))
	}
	config, _ := s.store.Topic(t.Name)
	outliving := 1.0 // a topic that hardly outlasts the log never has many copies
	if keep, log := entry.RetentionTime(config.Attributes), s.store.Config().RetentionTime; keep > 0 && log > 0 {
		outliving = min(max(float64(keep-log)/float64(log), 0), 1)
	}
	space.Reserved = int64(sample.RetainedCopies * outliving * float64(space.Logged))
	return space
}

// refuseRetained has sends to retained topics refused while they have more than their share of the disk of any replica.
func (s *Service) refuseRetained() {
	var why *refusal.Error
	refuse := func(found string) {
		why = &refusal.Error{Reason: refusal.Unavailable, Setting: "retained-max-use", Text: fmt.Sprintf(
			"the topics that are kept longer than the log %s, the limit is %.0f %% of a disk (retained-max-use): shorten their retention.time, enlarge the disk or set an archive",
			found, s.store.Config().RetainedMaxUse*100)}
	}
	for _, report := range s.store.Shard.DiskReports().Current() {
		if report.RetainedFull {
			refuse("take too much on node " + report.Node)
		}
	}
	if use := s.RetainedUse(); use.Full() {
		refuse("take " + units.FormatSize(use.Bytes>>10<<10))
	}
	switch before := s.store.RefusingRetained.Swap(why); {
	case why == nil && before != nil:
		s.store.Log.Info("sends to topics that are kept longer than the log are accepted again")
	case why != nil && before == nil:
		s.store.Log.Warn("sends to topics that are kept longer than the log are refused", "reason", why.Text)
	}
}
