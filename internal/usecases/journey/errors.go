package journey

import (
	"cmp"
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// isFailure reports whether a step is the first copy that a failed attempt has left.
func (s *Step) isFailure() bool {
	return s.Message != nil && (s.Kind == SentBack || s.Kind == Dead || s.Reason == Expired)
}

// addErrors gives failed steps the errors that their copies carry. It reads the copies as the caller, who may see only the kinds of errors.
func (j *Journey) addErrors(ctx context.Context, b *browse.Service, c *broker.Caller, asked manage.Ref) {
	failures := map[manage.Ref]*Step{}
	for _, p := range j.Groups {
		for i := range p.Steps {
			if p.Steps[i].isFailure() {
				failures[*p.Steps[i].Message] = &p.Steps[i]
			}
		}
	}
	if len(failures) == 0 {
		return
	}
	var copies []browse.Message // a step whose copy cannot be read has no error, and still names the copy
	if own, err := b.Message(ctx, c, asked); err == nil {
		copies = append(copies, own)
	}
	if j.ID != "" {
		found, _ := b.FindMessages(ctx, c, browse.FindQuery{ID: j.ID, Limit: manage.MaxLimit, BodyLimit: 1})
		copies = append(copies, found.Items...)
	}
	for _, found := range copies {
		if step := failures[found.Ref]; step != nil {
			step.Error = cmp.Or(found.Properties[message.PropertyError], found.Properties[message.PropertyErrorKind])
		}
	}
}
