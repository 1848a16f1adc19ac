package store

import (
	"context"

	"github.com/metaqio/metaq/internal/storage/entry"
)

// bulkBytes is about how much DoAll puts into an entry; the smallest log takes it.
const bulkBytes = 64 << 10

// DoAll is Do for any number of commands, in as many entries as they need. After an error the first ones may be stored.
func (s *Store) DoAll(ctx context.Context, commands ...entry.Command) error {
	s.assignIDs(commands)
	return s.CopyAll(ctx, commands...)
}

// CopyAll is DoAll for topics and groups that keep the IDs which the commands have.
func (s *Store) CopyAll(ctx context.Context, commands ...entry.Command) error {
	from, size := 0, 0
	for i, c := range commands {
		n := len(entry.Append(nil, c))
		if size += n; size > bulkBytes {
			if err := s.write(ctx, commands[from:i]); err != nil {
				return err
			}
			from, size = i, n
		}
	}
	return s.write(ctx, commands[from:])
}
