package admin

import (
	"context"
	"fmt"

	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// ResumeTransaction restarts the status checks for an abandoned transaction, whose message is at the given log position.
func (a *Admin) ResumeTransaction(ctx context.Context, stale message.Position) error {
	change := audit.Change{Action: "resume", Kind: "transaction", Name: fmt.Sprint(int64(stale))}
	return a.f.Audit.Do(ctx, a.caller, &change, func(ctx context.Context) error {
		if err := a.f.Transactions.Resume(ctx, stale, a.caller.Actor()); err != nil {
			return err
		}
		if _, err := a.markAbandoned(ctx, stale, letters.Resent); err != nil {
			a.f.Store.Log.Warn("a resumed transaction is still listed as abandoned: dismiss it", "position", int64(stale), "error", err)
		}
		return nil
	})
}

// DismissTransaction marks an abandoned transaction as dealt with.
func (a *Admin) DismissTransaction(ctx context.Context, stale message.Position) error {
	change := audit.Change{Action: "dismiss", Kind: "transaction", Name: fmt.Sprint(int64(stale))}
	return a.f.Audit.Do(ctx, a.caller, &change, func(ctx context.Context) error {
		marked, err := a.markAbandoned(ctx, stale, letters.Dismissed)
		if err == nil && !marked {
			err = refusal.New(refusal.NoTransaction, "the transaction at %d was resumed or dismissed already", stale)
		}
		return err
	})
}

// markAbandoned changes the state of an abandoned transaction, and reports whether that was new.
func (a *Admin) markAbandoned(ctx context.Context, stale message.Position, state letters.State) (bool, error) {
	_, rec, err := a.f.Store.RecordAt(stale)
	if err != nil {
		return false, err
	}
	if string(rec.Topic) != message.TopicTransactionStale {
		return false, refusal.New(refusal.NoTransaction, "the message at %d lies in topic %s, and abandoned transactions are in %s", stale, rec.Topic, message.TopicTransactionStale)
	}
	n, err := a.f.Letters.MarkNew(ctx, letters.Abandoned, []letters.Letter{letters.LetterOf(&rec)}, state)
	return n > 0, err
}
