package retries

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// Limits of what the progress of a resend reports.
const (
	MaxRoutes        = 16
	maxProblem       = 500
	progressOverhead = 16 << 10 // bytes in an entry
)

// Step is the next part of a resend in a shard.
type Step struct {
	After     letters.Progress   // from which the letters were chosen
	Positions []message.Position // in ascending order
	State     letters.State      // letters that have left it meanwhile are skipped; "": none are
	// The rest describes the search for the letters.
	Next     message.Position
	Done     bool
	Examined int64
}

// ResendStep stores copies of dead letters, their new state and the progress in one entry, and returns the progress. It takes as many letters as fit.
// A step that has been taken before does nothing, so each letter is sent once however often a caller repeats.
func (s *Service) ResendStep(ctx context.Context, group string, step Step) (letters.Progress, error) {
	u, err := s.beginResend(ctx, group)
	if err != nil {
		return step.After, err
	}
	defer u.End()
	p := s.letters.Progress(group, step.After)
	if p.Next != step.After.Next || p.Done {
		return p, nil
	}
	copies, err := s.prepareAll(ctx, u, group, step)
	if err != nil {
		return step.After, err
	}
	p.Routes = slices.Clone(p.Routes)
	err = u.Commit(ctx, func(tx *store.Tx) error {
		taken, err := s.addCopies(tx, u, copies, &p)
		if taken < len(step.Positions) {
			p.Next, p.Examined = step.Positions[taken], p.Examined+int64(taken)
		} else {
			p.Next, p.Done, p.Examined = step.Next, step.Done, p.Examined+step.Examined
		}
		u.SetProgress(p)
		return err
	})
	if err != nil {
		return step.After, err
	}
	s.meters.Stats.Resent.Add(p.Sent - step.After.Sent)
	return p, nil
}

// prepareAll prepares the first letters of a step, up to about the size of an entry.
func (s *Service) prepareAll(ctx context.Context, u *letters.Update, group string, step Step) (copies []letterCopy, _ error) {
	size := 0
	for _, pos := range step.Positions {
		c, err := s.prepare(ctx, u, group, pos)
		switch {
		case err != nil && !concernsLetter(err):
			return nil, err
		case err != nil:
			c = letterCopy{problem: err}
		case step.State != "" && u.StateOf(c.letter) != step.State:
			c = letterCopy{}
		}
		copies = append(copies, c)
		if size += c.size(); size > s.store.Shard.MaxBatch() {
			break
		}
	}
	return copies, nil
}

// addCopies adds copies to an entry until that is full, counts them, and returns how many it has dealt with.
func (s *Service) addCopies(tx *store.Tx, u *letters.Update, copies []letterCopy, p *letters.Progress) (taken int, _ error) {
	pass := s.sending.In(tx)
	for i, c := range copies {
		if used := len(tx.Batch.Records); used > 0 && used+c.size()+u.Bytes()+progressOverhead > s.store.Shard.MaxBatch() {
			return i, nil
		}
		if c.send != nil {
			c.problem = c.add(pass, u)
		}
		switch {
		case c.problem == nil && c.send == nil:
		case c.problem == nil:
			// A client may have set the property that names the topic to anything.
			p.Sent++
			if len(p.Routes) < MaxRoutes && message.ValidTopic(c.route.Topic) == nil && !slices.Contains(p.Routes, c.route) {
				p.Routes = append(p.Routes, c.route)
			}
		case concernsLetter(c.problem):
			text := c.problem.Error()
			p.Failed, p.Problem = p.Failed+1, strings.ToValidUTF8(text[:min(len(text), maxProblem)], "")
		default:
			return i, c.problem
		}
	}
	return len(copies), nil
}

// concernsLetter reports whether an error leaves other letters unaffected.
func concernsLetter(err error) bool {
	return errors.Is(err, sending.ErrPropertiesTooLarge) ||
		slices.Contains([]refusal.Reason{refusal.InvalidParameter, refusal.MessageIllegal, refusal.NoMessage, refusal.Unsupported}, refusal.Of(err).Reason)
}
