package branches

import (
	"context"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
)

// load is the messages of the work as admission sees them. REQUIRES: there are some.
func (w *Work) load() *admission.Load {
	load := new(admission.Load)
	for _, m := range w.Messages {
		load.More, load.Memory = append(load.More, m.Load().Part), load.Memory+len(m.Body)+len(m.Properties)+itemOverhead
	}
	load.Part, load.More = load.More[0], load.More[1:]
	return load
}

// checkRights refuses work with a receipt or a message to which the caller has no right.
func (w *Work) checkRights(tx *store.Tx, c *clients.Caller) error {
	for _, r := range w.Receipts {
		if err := tx.Admit(&c.Identity, admission.Consume, admission.Consumption(r.Group, r.Topic)); err != nil {
			return err
		}
	}
	if len(w.Messages) == 0 {
		return nil
	}
	return admission.CheckSender(&tx.Admission, &c.Identity, w.load())
}

// admit admits the messages of the work as one send, so that work which is larger than a limit passes as debt, and waits for the send's delay.
// The result has no sender if nothing was charged.
func (s *Service) admit(ctx context.Context, c *clients.Caller, w *Work) (admitted admission.AdmittedSend, err error) {
	if len(w.Messages) == 0 {
		return admitted, nil
	}
	load, tx := w.load(), s.src.Store.Begin()
	admitted, err = tx.AdmitSend(&c.Identity, load)
	tx.Unlock()
	if admitted.Delay > 0 {
		defer s.src.Node.Release(load.Memory)
		if !period.Sleep(ctx, admitted.Delay) {
			err = context.Cause(ctx)
		}
	}
	return admitted, err
}
