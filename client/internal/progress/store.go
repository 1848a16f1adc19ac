package progress

import (
	"context"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Store is where the offsets of a member are kept: in a file, on the servers, or nowhere.
type Store struct {
	Member   *group.Member
	File     *File // or nil
	OnServer bool  // false with a File
	// Check returns an error if the offsets at a broker must not be used.
	Check func(context.Context, *cluster.Broker) error
}

// Keeps reports whether the offsets outlive the member.
func (s *Store) Keeps() bool { return s.File != nil || s.OnServer }

// Get returns the committed offset, or −1. If young is true, a group without an offset gets 0 if the queue's first message is recent.
func (s *Store) Get(ctx context.Context, q group.Queue, young bool) (int64, error) {
	switch {
	case s.File != nil:
		return s.File.Get(q.Key), nil
	case !s.OnServer:
		return -1, nil
	}
	if err := s.Check(ctx, q.Broker); err != nil {
		return 0, err
	}
	at, err := q.Offset(ctx, protocol.ReqQueryConsumerOffset, &protocol.QueryConsumerOffsetRequest{
		ConsumerGroup: []byte(s.Member.Group), Topic: []byte(q.Key.Topic), QueueId: q.Key.QueueId,
		SetZeroIfNotFound: young, Bname: []byte(q.Broker.Name), Lo: true,
	})
	if cluster.Answered(err, protocol.RespQueryNotFound) {
		return -1, nil
	}
	return at, err
}

// Set commits an offset. A file has it only after Flush.
func (s *Store) Set(ctx context.Context, q group.Queue, at int64) error {
	_, err := s.Commit(ctx, q, at)
	return err
}

// Commit is Set that also reports whether the server has accepted the offset.
func (s *Store) Commit(ctx context.Context, q group.Queue, at int64) (stored bool, _ error) {
	if s.File != nil {
		s.File.Set(q.Key, at)
	}
	if !s.OnServer {
		return true, nil
	}
	answer, err := q.Broker.Ask(ctx, protocol.ReqUpdateConsumerOffset, &protocol.UpdateConsumerOffsetRequest{
		ConsumerGroup: []byte(s.Member.Group), Topic: []byte(q.Key.Topic), QueueId: q.Key.QueueId, HasQueueId: true,
		CommitOffset: at, HasCommitOffset: true, Bname: []byte(q.Broker.Name), Lo: true,
	})
	return err == nil && answer.Remark == "", err // MetaQ answers a commit that it ignores with success and a remark
}

// Flush writes the file, if there is one.
func (s *Store) Flush() error {
	if s.File == nil {
		return nil
	}
	return s.File.Write()
}
