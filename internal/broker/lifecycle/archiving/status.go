package archiving

import (
	"cmp"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/lifecycle/archiveread"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/storage/view/archive"
	"github.com/metaqio/metaq/message"
)

// Health returns the status of the uploads. It reads no file.
func (s *Service) Health() (h sample.Archive) {
	if first := message.Position(s.first.Load()); first != nowhere {
		segments, now := s.store.Shard.Log().Segments(), s.store.Ages.Look()
		if i := segmentOf(segments, first); i < len(segments)-1 {
			h.Waiting = time.Duration(now.OfSegments(segments)[i]) * time.Millisecond
		}
	}
	h.Holds = s.retention.AwaitsArchive()
	h.Problem = s.store.Archived.Problem()
	if err := s.problem.Load(); err != nil {
		h.Problem, h.Unowned = (*err).Error(), isUnowned(*err)
	}
	for _, series := range s.store.Archive.All() {
		if !series.Deleted {
			h.Topics++
		}
		h.Bytes, h.Objects = h.Bytes+series.Bytes, h.Objects+series.Next-series.Live
		h.Expired += max(series.Live-max(series.First, series.Own), 0)
	}
	return h
}

// Reader returns the shard's archive reader, which counts the reads.
func (s *Service) Reader() *archiveread.Reader { return s.store.Archived }

// Stored summarizes the archived objects of one topic.
type Stored struct {
	Topic                    string
	Bytes, Messages, Objects int64
	Inherited                int64 // objects that belong to the original of a restored copy
	Oldest                   int64 // ms; 0 without objects
}

// Topics lists the topics that are archived, or have objects.
func (s *Service) Topics() (list []Stored, _ error) {
	archived, _ := s.archivedTopics()
	for _, name := range archived {
		if s.store.Archive.Of(name) == nil {
			list = append(list, Stored{Topic: name})
		}
	}
	for _, series := range s.store.Archive.All() {
		t := Stored{series.Topic, series.Bytes, series.Messages, series.Next - series.Live, max(series.Own-series.Live, 0), 0}
		if t.Objects > 0 {
			o, err := s.store.Archive.Object(series, series.Live)
			if err != nil {
				return nil, err
			}
			t.Oldest = o.Oldest
		}
		if t.Objects > 0 || !series.Deleted && slices.Contains(archived, t.Topic) {
			list = append(list, t)
		}
	}
	return list, nil
}

// Newest names the last object that was added and has not expired; empty if there is none.
func (s *Service) Newest() string {
	live := slices.DeleteFunc(s.store.Archive.All(), func(s *archive.Series) bool { return s.Live == s.Next })
	if len(live) == 0 {
		return ""
	}
	series := slices.MaxFunc(live, func(a, b *archive.Series) int { return cmp.Compare(a.Last, b.Last) })
	o, err := s.store.Archive.Object(series, series.Next-1)
	if err != nil {
		return ""
	}
	return o.Name
}
