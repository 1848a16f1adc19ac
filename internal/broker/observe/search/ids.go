package search

import (
	"errors"
	"math"

	"github.com/metaqio/metaq/internal/storage/view/key"
	"github.com/metaqio/metaq/message"
)

// ID names the messages with one unique key in one topic.
type ID struct{ Topic, Key string }

// maxSameID is the most messages with the same ID that EachWithID reads.
const maxSameID = 256

// EachWithID calls visit with the newest messages of each ID, also deleted ones. It scans the keys in memory once for all IDs.
func (s *Service) EachWithID(ids []ID, visit func(i int, r *message.Record)) (err error) {
	if len(ids) == 0 {
		return nil
	}
	s.store.Shard.RLock()
	index := s.keys.Search()
	s.store.Shard.RUnlock()
	defer func() { err = errors.Join(err, index.Close()) }()
	hashes := make([]key.Hash, len(ids))
	for i, id := range ids {
		hashes[i] = key.Topic([]byte(id.Topic)).Of([]byte(id.Key))
	}
	index.Narrow(hashes)
	for i, id := range ids {
		read := 0
		var failed error
		err := index.Each(hashes[i], 0, math.MaxInt64, func(pos message.Position) bool {
			raw, r, err := unlessAbsent(s.store.RecordAt(pos))
			if raw != nil && string(r.Topic) == id.Topic {
				if unique, _ := message.Property(r.Properties, message.PropertyUniqueKey); string(unique) == id.Key {
					visit(i, &r)
				}
			}
			read, failed = read+1, err
			return read < maxSameID && failed == nil
		})
		if err = errors.Join(err, failed); err != nil {
			return err
		}
	}
	return nil
}
