package server

import (
	"context"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/usecases/auditcopy"
	"github.com/metaqio/metaq/internal/usecases/messaging"
)

// openAuditCopies adds the destinations that the settings name.
func (n *Server) openAuditCopies(messages *messaging.Service) {
	s := n.opts.Settings
	if s.AuditFile != "" {
		n.auditCopies.To("audit-file", auditcopy.File(s.AuditFile), n.log)
	}
	if s.AuditTopic == "" {
		return
	}
	n.auditCopies.To("audit-topic", func(ctx context.Context, events []auditcopy.Event) error {
		batch := make([]messaging.Outgoing, len(events))
		for i, e := range events {
			batch[i] = messaging.Outgoing{ID: e.ID, BodyBase64: e.JSON}
		}
		outcomes, err := messages.SendAll(ctx, broker.ServerCaller(), names.StoredTopic(s.AuditTopic), batch)
		if err != nil {
			return err
		}
		return messaging.Incomplete(outcomes, nil)
	}, n.log)
}
