package retention

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// retainedUse is one measurement of the disk space of retained topics.
type retainedUse struct {
	topics map[string]sample.RetainedSpace
	bytes  int64
	copies int64 // what all retained topics take beyond the log, whether or not they have a share
	// holders has the bytes of each topic that keeps unconsumed messages and has some.
	holders map[*queue.Topic]int64
	largest sample.RetainedTopic
}

// While the share is full, a topic that keeps unconsumed messages still takes sends if it holds little. That is the share divided by
// smallDivisor, or less if such topics together could otherwise exceed the share divided by allSmallDivisor.
const smallDivisor, allSmallDivisor = 100, 10

// RetainedSpace is the latest measurement of a topic; ok is false unless the topic has a share in retained-max-use.
func (s *Service) RetainedSpace(topic string) (space sample.RetainedSpace, ok bool) {
	space, ok = s.use.Load().topics[topic]
	return space, ok
}

// RetainedBytes returns the bytes of this replica that count towards retained-max-use.
func (s *Service) RetainedBytes() int64 { return s.use.Load().bytes }

// CopiedBytes returns what the messages of this replica take beyond the log.
func (s *Service) CopiedBytes() int64 { return s.use.Load().copies }

// RetainedUse says how much of their share of the disk the retained topics of all shards have.
func (s *Service) RetainedUse() sample.Retained {
	c := s.store.Config()
	r := sample.Retained{Bytes: s.RetainedBytes(), Largest: s.use.Load().largest}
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
	var known topicsVersion
	for pause := time.Duration(0); period.Sleep(ctx, pause+period.Until(s.store.Config().RetentionPeriod)); {
		began := time.Now()
		s.store.Shard.RLock()
		if now := (topicsVersion{s.store.Topics.Changes() + s.store.Queues.RetentionChanges(), s.store.Config()}); now != known {
			topics, known = s.sharingTopics(), now
		}
		s.store.Shard.RUnlock()
		s.use.Store(s.measureShare(topics))
		s.refuseRetained()
		pause = 50 * time.Since(began)
	}
	return nil
}

// measureShare measures the topics that count towards retained-max-use.
func (s *Service) measureShare(topics []*queue.Topic) *retainedUse {
	use := &retainedUse{topics: map[string]sample.RetainedSpace{}, holders: map[*queue.Topic]int64{}}
	s.store.Shard.RLock()
	retained := slices.Collect(s.store.Queues.RetainedTopics)
	s.store.Shard.RUnlock()
	for _, t := range retained {
		use.copies += sample.RetainedCopies * t.RetainedBytes()
	}
	for _, t := range topics {
		s.store.Shard.RLock()
		if !t.Retained() && !slices.ContainsFunc(t.Queues, func(q *queue.Queue) bool { return q.Indexed() < q.End() }) {
			s.store.Shard.RUnlock()
			continue
		}
		config, keeps := s.store.Topics.Get([]byte(t.Name)), s.holding.PolicyOf(t.Name).Keeps
		outlasts := config != nil && s.store.Config().Outlasts(entry.RetentionTime(config.Attributes))
		s.store.Shard.RUnlock()
		var space sample.RetainedSpace
		var bytes int64
		if keeps {
			space, bytes = s.measureUnfinished(t)
		}
		if t.Retained() && (!keeps || outlasts) {
			space = s.measureRetained(t)
			bytes = max(bytes, space.Stored+space.Reserved)
		}
		if keeps && bytes == 0 {
			continue
		}
		use.topics[t.Name], use.bytes = space, use.bytes+bytes
		if keeps {
			use.holders[t] = bytes
		}
		if bytes > use.largest.Bytes || bytes == use.largest.Bytes && t.Name < use.largest.Name {
			use.largest = sample.RetainedTopic{Name: t.Name, Bytes: bytes, Unconsumed: keeps && !outlasts}
		}
	}
	return use
}

// measureUnfinished estimates the disk space of a topic that keeps unconsumed messages. Only the messages from the first unfinished one of each
// queue on count towards the share. They are assumed to have the topic's average size.
func (s *Service) measureUnfinished(t *queue.Topic) (space sample.RetainedSpace, counted int64) {
	held := s.holding.Look(t)
	if s.Size == nil || !held.IsAwaited() {
		return space, 0
	}
	if t.Retained() {
		space.Stored = sample.RetainedCopies * t.RetainedBytes()
	}
	var all, logged, copied, uncopied message.QueueOffset
	for _, p := range held.Queues {
		first := p.Low // in the log
		if w, ok := s.store.Window(t.Name, p.Index.ID()); ok && space.Stored > 0 {
			first, _ = w.Since(s.store.Shard.Log().Start()) // an error gives a lower offset, and so more bytes
			first = min(first, p.End)
		}
		all, logged = all+p.End-p.Low, logged+p.End-first
		copied, uncopied = copied+max(first-p.Awaited, 0), uncopied+p.End-max(first, p.Awaited)
	}
	average := float64(s.Size(t.Name)) / float64(all)
	bytesOf := func(messages message.QueueOffset) int64 { return int64(average * float64(messages)) }
	space.Logged, space.Reserved = bytesOf(logged), sample.RetainedCopies*bytesOf(uncopied)
	return space, space.Reserved + min(space.Stored, sample.RetainedCopies*bytesOf(copied)) // the store frees finished messages only later
}

// sharingTopics lists the topics that count towards retained-max-use. REQUIRES: the state lock, shared.
func (s *Service) sharingTopics() (list []*queue.Topic) {
	for name := range s.store.Topics.Names() {
		t, config := s.store.Queues.Topic([]byte(name)), s.store.Topics.Get([]byte(name))
		if t != nil && (config.KeepsUnconsumed() || s.store.HasShare(&config.Topic, t) || t.Retained() && s.holding.PolicyOf(name).Keeps) {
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
		why = &refusal.Error{Reason: refusal.Unavailable, Detail: refusal.NoSpace, Setting: "retained-max-use", Text: fmt.Sprintf(
			"the topics that are kept longer than the log %s, the limit is %.0f %% of a disk (retained-max-use): consume them, shorten their retention.time, enlarge the disk or set an archive",
			found, s.store.Config().RetainedMaxUse*100)}
	}
	for _, report := range s.store.Shard.DiskReports().Current() {
		if report.RetainedFull {
			refuse("take too much on node " + report.Node)
		}
	}
	use := s.RetainedUse()
	if use.Full() {
		refuse("take " + units.FormatSize(use.Bytes>>10<<10))
	}
	var holders map[*queue.Topic]*refusal.Error
	if why != nil {
		holders = s.largeHolders(cmp.Or(use.Limit, use.Bytes))
	}
	s.store.RefusingUnconsumed.Store(&holders)
	switch before := s.store.RefusingRetained.Swap(why); {
	case why == nil && before != nil:
		s.store.Log.Info("sends to topics that are kept longer than the log are accepted again")
	case why != nil && before == nil:
		s.store.Log.Warn("sends to topics that are kept longer than the log are refused", "reason", why.Text, "largest_topic", use.Largest.Name)
	}
}

// largeHolders has a refusal for each topic whose unconsumed messages take more than a little of a share.
func (s *Service) largeHolders(share int64) map[*queue.Topic]*refusal.Error {
	all, large := s.use.Load().holders, map[*queue.Topic]*refusal.Error{}
	small := share / int64(max(smallDivisor, allSmallDivisor*len(all)))
	for t, bytes := range all {
		if bytes > small {
			large[t] = &refusal.Error{Reason: refusal.Unavailable, Detail: refusal.NoSpace, Setting: "retained-max-use", Text: fmt.Sprintf(
				"the topics that are kept longer than the log have filled their %.0f %% of a disk (retained-max-use), and topic %s holds %s of that for its consumers: consume or purge it, or enlarge the disk",
				s.store.Config().RetainedMaxUse*100, t.Name, units.FormatSize((bytes+1023)>>10<<10))}
		}
	}
	return large
}
