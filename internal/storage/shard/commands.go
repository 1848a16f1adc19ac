package shard

import (
	"errors"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

var (
	// ErrNewer means that the log has a command that this program does not know. Skipping the command would make the views differ between
	// replicas.
	ErrNewer = errors.New("the log was written by a newer version of metaq")
	// ErrOlderMember means that a command is not written because a node of the cluster could not read it.
	ErrOlderMember = errors.New("a node of the cluster runs an older release")
	// ErrUnreadable means that a command of a batch cannot be read: it has no effect, and the rest of the batch has.
	ErrUnreadable = errors.New("command cannot be read")
)

// foldCommands folds a run. A command that cannot be read is skipped: every replica finds the same in the log, now and at each start.
// unread is about the last one, and rest is the end of a run that is cut off in the middle of a command. With err, the shard cannot go on.
func (s *Shard) foldCommands(at At, run []byte) (rest []byte, unread, err error) {
	if len(run) == 0 {
		return nil, nil, nil
	}
	r := entry.NewReader(run)
	for c, ok := r.Next(); ok; c, ok = r.Next() {
		switch err := s.foldCommand(at, c); {
		case errors.Is(err, entry.ErrMalformed):
			unread = s.logSkippedCommand(at, c.Kind, err)
		case err != nil:
			return nil, nil, err
		}
	}
	return r.Rest(), unread, nil
}

// foldCommand has all views fold a command that want it. If it is malformed, the first one says so, and none is changed.
func (s *Shard) foldCommand(at At, c entry.Raw) error {
	views := s.folders[c.Kind]
	if len(views) == 0 && !c.Kind.Known() {
		return fmt.Errorf("%w: its entry at position %d has a command of kind %d, which this version does not know. Nothing was changed; "+
			"start the version that wrote it, or a later one", ErrNewer, at.Position, byte(c.Kind))
	}
	if err := s.raise(c.Kind.Format()); err != nil {
		return err
	}
	for _, v := range views {
		if err := v.FoldCommand(at, c); err != nil {
			return fmt.Errorf("fold command to %v: %w", c.Kind, err)
		}
	}
	if c.Kind == entry.KindDropLog {
		return s.foldDrop(c)
	}
	return nil
}

// logSkippedCommand tells of a command that is malformed.
func (s *Shard) logSkippedCommand(at At, kind entry.Kind, why error) error {
	s.Stats.Unreadable.Add(1)
	s.opts.Log.Error("a command in the log cannot be read and is passed over: what it was to do has not been done, everything else is as it was",
		"command", kind.String(), "kind", int(kind), "position", int64(at.Position), "entry", at.Index, "error", why)
	return fmt.Errorf("%w: command to %v, in the entry at position %d: %w", ErrUnreadable, kind, at.Position, why)
}

// foldOwnCommands folds those of batches that became one entry, as the log has them: one run.
func (s *Shard) foldOwnCommands(at At, batches []*Batch) error {
	var cut []byte // of the run before
	for _, b := range batches {
		run := b.Commands
		if len(cut) > 0 {
			run = append(slices.Clip(cut), run...)
		}
		rest, unread, err := s.foldCommands(at, run)
		if err != nil {
			return err
		}
		if cut = rest; len(cut) > 0 {
			unread = fmt.Errorf("%w: it is cut off", ErrUnreadable)
		}
		if unread != nil {
			b.Err = unread
		}
	}
	s.passOverCut(at, cut)
	return nil
}

// passOverCut tells of commands that end in the middle.
func (s *Shard) passOverCut(at At, rest []byte) {
	if len(rest) > 0 {
		_ = s.logSkippedCommand(at, entry.Kind(rest[0]), fmt.Errorf("%w: it is cut off after %d bytes", entry.ErrMalformed, len(rest)))
	}
}

// isUnreadable reports whether an error is about a record that is none.
func isUnreadable(err error) bool {
	_, ok := errors.AsType[*message.FormatError](err)
	return ok
}

// passOverRecord tells of a record that cannot be read. Its queue goes on behind it.
func (s *Shard) passOverRecord(at message.Position, why error) {
	s.Stats.Unreadable.Add(1)
	s.opts.Queues.Lost()
	s.opts.Log.Error("a message in the log cannot be read and is passed over: it is lost, those before and behind it are there",
		"position", int64(at), "error", why)
}

// raise records that the log contains data of a format version.
func (s *Shard) raise(format int) error {
	if s.opts.Raise == nil || format <= s.raised {
		return nil
	}
	if err := s.opts.Raise(format); err != nil {
		return err
	}
	s.raised = format
	return nil
}
