package sending

import (
	"bytes"
	"context"
	"fmt"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/message"
)

// Found is a request that an earlier leader has stored.
type Found struct {
	Sent Sent
	// Duplicates are the members of a batch that deduplication has left out. If there are any, Sent needs [Service.Complete].
	Duplicates *Request
}

// unknownPosition stands in Found.Sent for the position of a duplicate.
const unknownPosition = -1

// Find takes a request's messages from the records that earlier leaders have stored. It returns nil if the request still has to be sent,
// which includes one that was dropped as a duplicate.
func (p *Pass) Find(r *Request, e *Earlier) *Found {
	if len(e.records) == 0 {
		return nil
	}
	members := e.members(r)
	records := e.take(r, members, p.windows.Of(r.Topic) != nil && !r.Merged) // a merged batch is stored whole
	if records == nil {
		return nil
	}
	f := new(Found)
	var first *earlierRecord
	var duplicates []byte
	for i, c := range records {
		if c == nil {
			duplicates = message.AppendBatchMember(duplicates, members[i].flag, members[i].body, members[i].props)
			f.Sent.Positions = append(f.Sent.Positions, unknownPosition)
			continue
		}
		f.Sent.Offsets = append(f.Sent.Offsets, c.offset)
		f.Sent.Positions = append(f.Sent.Positions, c.at)
		if first == nil {
			first = c
		}
	}
	sent := &f.Sent
	sent.Queue, sent.Offset, sent.Time, sent.Host, sent.Key = first.queue, first.offset, first.stored, first.host, []byte(first.key)
	if r.Batch {
		key, _ := message.Property(r.Properties, message.PropertyUniqueKey)
		sent.Key = bytes.Clone(key)
	}
	if first.due != 0 {
		sent.Handle = message.AppendRecallHandle(nil, r.Topic, p.tx.Config.Name, first.due, sent.Key, first.at)
	}
	if duplicates != nil {
		f.Duplicates = r.Clone()
		f.Duplicates.Body, f.Duplicates.QueueID, f.Duplicates.repeated = duplicates, first.queue, true
	}
	return f
}

// Complete learns where the originals of a batch's duplicates are, by sending those again.
func (s *Service) Complete(ctx context.Context, f *Found) error {
	originals, err := s.Send(ctx, admission.Copied(), f.Duplicates)
	if err != nil {
		return fmt.Errorf("find the originals of a stored batch's duplicates: %w", err)
	}
	if f.Sent.Positions[0] == unknownPosition {
		f.Sent.Queue, f.Sent.Offset = originals.Queue, originals.Offset
	}
	for i, at := range f.Sent.Positions {
		if at == unknownPosition {
			f.Sent.Positions[i], originals.Positions = originals.Positions[0], originals.Positions[1:]
		}
	}
	return nil
}
