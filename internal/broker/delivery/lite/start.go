package lite

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/message"
)

// Start says where a group continues in a lite topic that a client subscribes.
type Start struct {
	Kind  StartKind
	Value int64
}

// StartKind is a kind of Start.
type StartKind byte

// The kinds.
const (
	Committed StartKind = iota // at the group's offset
	First                      // at the oldest message
	End                        // behind the newest message
	AtOffset                   // at offset Value
	Back                       // Value messages before the group's offset or, if it has none, before the end
	AtTime                     // at the first message stored at Value (ms since 1970) or later
)

// moveOffsets sets a group's offsets in light queues. In one that does not exist yet, the group starts with the first message.
func (s *Service) moveOffsets(ctx context.Context, c *clients.Caller, group string, queues []string, start Start) error {
	if start.Kind > AtTime || start.Value < 0 {
		return refusal.New(refusal.InvalidParameter, "the offset option of a lite subscription is unknown, or its number %d is negative", start.Value)
	}
	var commands []entry.Command
	for _, name := range queues {
		w, ok := s.store.Window(name, 0)
		if !ok {
			continue
		}
		current := offset.None
		if committed := s.store.Committed(group, name); len(committed) > 0 {
			current = committed[0].Offset
		} else if err := s.store.MaySubscribe(group, name); err != nil {
			return err
		}
		at, err := w.Low, error(nil)
		switch value := message.QueueOffset(start.Value); {
		case start.Kind == End:
			at = w.High
		case start.Kind == AtOffset:
			at = value
		case start.Kind == Back && current == offset.None:
			at = w.High - value
		case start.Kind == Back:
			at = current - value
		case start.Kind == AtTime:
			at, err = s.store.SearchOffset(ctx, name, 0, start.Value, false)
		}
		if err != nil {
			return err
		}
		if at = min(max(at, w.Low), w.High); at != current {
			commands = append(commands, &entry.ResetOffsets{Group: group, Topic: name, Items: []entry.QueueAt{{Offset: at}}, Pending: true, Actor: c.Actor()})
		}
	}
	if len(commands) == 0 {
		return nil
	}
	err := s.store.DoAll(ctx, commands...)
	for _, name := range queues {
		s.changed(group, name)
	}
	return err
}
