package pop

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Commit acknowledges messages of one broker and stores those of a producer group, in one transaction. It repeats one request, which the server
// knows by its ID, until that is answered. uncertain says that the transaction may be committed in spite of the error.
func (r *Receiver) Commit(ctx context.Context, leases []*Lease, producer string, messages []protocol.XAMessage) (uncertain bool, err error) {
	r.suspendRenewal(ctx, leases...)
	defer r.release(leases...)
	work := protocol.XAWork{Messages: messages}
	r.mu.Lock()
	for _, l := range leases {
		work.Receipts = append(work.Receipts, l.receipt.XA())
	}
	r.mu.Unlock()
	var id [16]byte
	_, _ = rand.Read(id[:]) // it never fails
	header, body := protocol.OnePhaseHeader{XID: fmt.Sprintf("0:%x:", id), Producer: producer}, work.Append(nil)
	err = r.insist(ctx, leases[0], func(ctx context.Context, k *cluster.Link) error {
		_, err := r.m.Links.Ask(ctx, k, protocol.ReqXaCommit, header, body)
		uncertain = uncertain || err != nil && cluster.MayBeStored(err)
		return err
	})
	expired := errors.Is(err, r.o.ErrExpired)
	if err == nil || expired && len(leases) == 1 {
		for _, l := range leases {
			r.End(l, err)
		}
	}
	return uncertain && err != nil && !expired, err
}
