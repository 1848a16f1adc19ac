package queues

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

var makeSealOp = leader.Op[struct{}, message.Position]{Name: "make-seal", Repeatable: true}

func (s *Service) handleSeal() {
	handleChange(s, makeSealOp, func(ctx context.Context, _ *broker.Caller, _ struct{}) error { return s.opts.Graph.MakeSeal(ctx) })
}

// sealBlindKeys encrypts the routing keys of BCC, which a dead letter or a delayed message needs later. They stay in plain text while a node
// could not read them.
func (s *Service) sealBlindKeys(ctx context.Context, m *Message) (err error) {
	blind := m.FurtherKeys[m.OpenKeys:]
	if len(blind) == 0 {
		return nil
	}
	if m.sealedKeys = s.opts.Graph.Seal(blind); m.sealedKeys == "" && s.control.CheckFormat(graph.SealFormat) == nil {
		err = callChange(ctx, s, admission.ServerIdentity(), makeSealOp, struct{}{})
		m.sealedKeys = s.opts.Graph.Seal(blind)
	}
	return err
}

// unsealedKeys returns the FurtherKeys that are stored in plain text.
func (m *Message) unsealedKeys() []string {
	if m.sealedKeys != "" {
		return m.FurtherKeys[:m.OpenKeys]
	}
	return m.FurtherKeys
}
