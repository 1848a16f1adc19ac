package backup

import (
	"bufio"
	"context"
	"errors"
	"io"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

const (
	// LogBytes is about the most that one request reads of a log.
	LogBytes = 4 << 20
	// basePartBytes is how much of a base travels between nodes at a time.
	basePartBytes = 256 << 10
)

// LogRequest asks for the frames that follow those which the caller has.
type LogRequest struct {
	From  message.Position `json:"from" minimum:"0"`
	To    message.Position `json:"to" minimum:"0"`
	After *shard.Mark      `json:"after,omitempty" doc:"The last frame that the caller has. The request is refused with 409 if the log has another one there."`
}

var (
	logOp  = leader.Op[LogRequest, []byte]{Name: "backup-log", Repeatable: true, Large: true}
	baseOp = leader.Op[struct{}, struct{}]{Name: "backup-base"}
)

// Log returns frames of a shard: see [shard.Shard.ReadFrames].
func (s *Service) Log(ctx context.Context, c *broker.Caller, name string, r LogRequest) ([]byte, error) {
	to, err := s.target(c, name)
	if err != nil {
		return nil, err
	}
	return logOp.Call(ctx, s.router, to, r)
}

func (s *Service) target(c *broker.Caller, name string) (to leader.Target, err error) {
	if err = s.admit(c); err == nil {
		name, err = s.router.Resolve(name)
	}
	return leader.Target{Shard: name, Identity: c.Identity}, err
}

func readLog(ctx context.Context, s leader.Shard, r LogRequest) ([]byte, error) {
	if r.After != nil {
		if has, err := s.Shard().Has(*r.After); err != nil {
			return nil, err
		} else if !has {
			return nil, refusal.New(refusal.Conflict, "shard %s does not have that entry at position %d: its history has changed", s.Name, r.After.Position)
		}
	}
	if err := memory.From(ctx).Take(ctx, min(LogBytes, max(int64(r.To-r.From), 0))); err != nil {
		return nil, err
	}
	frames, err := s.Shard().ReadFrames(r.From, r.To, LogBytes)
	if errors.Is(err, shard.ErrInsideFrame) {
		return nil, refusal.New(refusal.InvalidParameter, "no entry of shard %s begins at position %d: ask from the start of the log, or from the end of an entry", s.Name, r.From)
	}
	if errors.As(err, new(*commitlog.CorruptError)) || errors.Is(err, commitlog.ErrDamaged) {
		return nil, &refusal.Error{
			Reason: refusal.Internal, Text: "the leader of shard " + s.Name + " cannot read its log: " + err.Error(),
			Next: "in a cluster, run `metaq cluster move-leader` and try again; otherwise see `metaq log verify`",
		}
	}
	return frames, err
}

// Base writes the base of a shard: see [shard.Shard.WriteBase]. It takes as long as the writer does.
func (s *Service) Base(ctx context.Context, c *broker.Caller, name string, w io.Writer) error {
	to, err := s.target(c, name)
	if err != nil {
		return err
	}
	begun := false
	to.Callback = leader.NewCallback(func(_ context.Context, part []byte) (struct{}, error) {
		begun = true
		_, err := w.Write(part)
		return struct{}{}, err
	})
	return s.router.Do(ctx, to.Shard, false, func(ctx context.Context, l broker.Leader) error {
		if begun { // another attempt would append a second base
			return refusal.New(refusal.Unavailable, "the leader of shard %s has changed", to.Shard)
		}
		_, err := baseOp.Attempt(ctx, s.router, to, l, struct{}{})
		return err
	})
}

// writerFunc adapts a function to io.Writer.
type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

func writeBase(ctx context.Context, s leader.Shard, _ struct{}) (struct{}, error) {
	w := bufio.NewWriterSize(writerFunc(func(part []byte) (int, error) {
		_, err := leader.Ask[struct{}](ctx, s.Callback, part)
		if err == nil {
			err = context.Cause(ctx)
		}
		return len(part), err
	}), basePartBytes)
	if err := s.Shard().WriteBase(w); err != nil {
		return struct{}{}, err
	}
	return struct{}{}, w.Flush()
}
