package deadletters

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// DismissRequest says which new dead letters need no further attention.
type DismissRequest struct {
	DeadLetterSelection
	DryRun bool `json:"dry_run,omitempty" doc:"Only count them."`
}

// Dismissal is the result of a [DismissRequest].
type Dismissal struct {
	Dismissed int64  `json:"dismissed" doc:"In a dry run, how many would be."`
	AsOf      string `json:"as_of" doc:"Limits a later request to the dead letters that this one has seen."`
}

// dismissOp dismisses the next letters of a scan. The Total of its result is how many.
var dismissOp = manage.Define("dismiss",
	func(ctx context.Context, s manage.Shard, in manage.Named[*browse.Scan]) (manage.Part[struct{}], error) {
		var list []letters.Letter
		res, err := in.Request.Read(ctx, s, nil, func(r *message.Record, _ letters.State) bool {
			list = append(list, letters.LetterOf(r))
			return true
		})
		if err != nil {
			return manage.Part[struct{}]{}, err
		}
		n, err := s.Admin(s.Caller).Dismiss(ctx, in.Name, list)
		return manage.Part[struct{}]{Next: manage.CursorPosition{int64(res.Next)}, More: res.More, Total: int(n)}, err
	})

// DismissDeadLetters takes new dead letters out of lists, counts and the alarm. They stay stored, and can still be sent again.
func (m *Service) DismissDeadLetters(ctx context.Context, c *broker.Caller, group string, r DismissRequest) (done Dismissal, _ error) {
	r.Topic = m.manage.StoredTopic(r.Topic)
	if err := m.manage.Admit(c, admission.Redeliver, admission.Group.Named(group)); err != nil && !r.DryRun {
		return done, err
	}
	if r.State != "" && r.State != string(letters.New) {
		return done, invalid("state is %.20q: only new dead letters can be dismissed", r.State)
	}
	s, total, err := m.selectDead(ctx, c, group, r.DeadLetterSelection)
	if err != nil {
		return done, err
	}
	done.AsOf = m.asOfText(s.Before, r.AsOf)
	if r.DryRun {
		done.Dismissed, err = m.countDead(ctx, c, s, r.DeadLetterSelection, total)
		return done, err
	}
	done.Dismissed, err = m.dismiss(ctx, c, group, s)
	if done.Dismissed > 0 || refusal.OutcomeUnknown(err) {
		after := struct {
			Dismissed int64 `json:"dismissed"`
			DeadLetterSelection
		}{done.Dismissed, pin(s, r.DeadLetterSelection)}
		err = cmp.Or(err, m.manage.Audit(context.WithoutCancel(ctx), c,
			audit.Change{Action: "dismiss dead letters", Kind: "group", Name: group, After: after}))
	}
	if err != nil && done.Dismissed > 0 {
		return done, &refusal.Error{
			Reason: refusal.Unavailable, Text: fmt.Sprintf("stopped after at least %d dead letters: %v", done.Dismissed, err),
			Next: "repeat the request: it skips those that are dismissed",
		}
	}
	return done, err
}

func (m *Service) dismiss(ctx context.Context, c *broker.Caller, group string, s *browse.Scan) (dismissed int64, _ error) {
	for _, name := range slices.Sorted(maps.Keys(s.Before)) {
		for more := true; more; {
			p, err := dismissOp.On(ctx, m.manage, c, name, manage.Named[*browse.Scan]{Name: group, Request: s})
			dismissed += int64(p.Total)
			if err != nil {
				return dismissed, err
			}
			s.At[name], more = p.Next, p.More
		}
	}
	return dismissed, nil
}
