package store

import (
	"math/rand/v2"

	"github.com/metaqio/metaq/internal/storage/entry"
)

// assignIDs sets the ID of each topic and group that the commands put: the existing ID, or a new ID for a new name. It overwrites any ID in
// a command, because that ID may come from the settings of a deleted topic or group.
func (s *Store) assignIDs(commands []entry.Command) {
	var made map[Change]uint64 // a list may put a new name twice
	for _, c := range commands {
		var id *uint64
		switch c := c.(type) {
		case *entry.PutTopic:
			id = &c.Topic.ID
		case *entry.PutGroup:
			id = &c.Group.ID
		default:
			continue
		}
		row := changeOf(c)
		known, ok := made[row]
		if !ok {
			known, ok = s.storedID(row)
		}
		if !ok {
			if made == nil {
				made = map[Change]uint64{}
			}
			known = s.newID()
			made[row] = known
		}
		*id = known
	}
}

func (s *Store) storedID(row Change) (id uint64, exists bool) {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	if row.Kind == entry.KindPutTopic {
		if t := s.Topics.Get([]byte(row.Name)); t != nil {
			return t.ID, true
		}
	} else if g := s.Groups.Get([]byte(row.Name)); g != nil {
		return g.ID, true
	}
	return 0, false
}

// newID is 0 while a node would drop the ID from its checkpoints, so that the replicas stay equal.
func (s *Store) newID() uint64 {
	if s.CheckFormat(entry.FormatIDs) != nil {
		return 0
	}
	return rand.Uint64() | 1<<63 // never 0, and always of the same length in the log
}
