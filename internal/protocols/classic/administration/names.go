package administration

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// NameServer is the name server of the same process.
type NameServer interface {
	// Codes are the requests that it serves.
	Codes() []int32
	// Blocks reports whether a request may need the disk.
	Blocks(code int32) bool
	// Serve answers a request; c is valid only meanwhile.
	Serve(s *remoting.Session, c *protocol.Command) *protocol.Command
}

// changeNames has the name server make a change, and audits it. Settings are audited where they are put into force.
func changeNames(ctx context.Context, r *request) *protocol.Command {
	ns, trail := r.names, r.b.Audit
	change := audit.Change{Kind: "route", Name: r.Ext.Text("brokerName")}
	switch r.Code {
	case protocol.ReqPutKvConfig, protocol.ReqDeleteKvConfig:
		get := *r.Command
		get.Code = protocol.ReqGetKvConfig
		_, done := trail.Watch(ctx, r.caller, "kv", get.Ext.Text("namespace")+"/"+get.Ext.Text("key"), func() any {
			if a := ns.Serve(r.s, &get); a != nil && a.Code == protocol.RespSuccess {
				return a.Ext.Text("value")
			}
			return nil
		})
		defer done()
	case protocol.ReqDeleteTopicInNamesrv:
		change.Action, change.Name = "delete", r.Ext.Text("topic")
	case protocol.ReqWipeWritePermOfBroker:
		change.Action = "forbid writing"
	case protocol.ReqAddWritePermOfBroker:
		change.Action = "allow writing"
	}
	a := ns.Serve(r.s, r.Command)
	if change.Action != "" && a != nil && a.Code == protocol.RespSuccess && r.b.Leader().Here {
		trail.RecordCompleted(ctx, r.caller, change)
	}
	return a
}
