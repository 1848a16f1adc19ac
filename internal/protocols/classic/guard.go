package classic

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/audit"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// admit asks admission for a request. The operations of producers and consumers ask for themselves, once the request is decoded.
func (w *worker) admit(conn *conn, c *protocol.Command, rule *codeRule) error {
	if a := rule.action; a == admission.Send || a == admission.Consume || a == admission.Connect {
		return nil
	}
	on := rule.resource.Any()
	for _, field := range nameFields[on.Kind] {
		if name, ok := c.Ext.Get(field); ok {
			on.Name = name
			break
		}
	}
	return w.loop.Admit(&conn.caller, rule.action, on)
}

// nameFields are the header fields that can name a resource. Lists of resources are in the body, and are admitted by their kind.
var nameFields = map[admission.Kind][]string{
	admission.Topic:    {"topic"},
	admission.Group:    {"consumerGroup", "groupName", "group"},
	admission.Producer: {"producerGroup"},
}

// changeNames has the name server make a change, and audits it. Settings are audited where they are put into force.
func changeNames(ctx context.Context, r *request) *protocol.Command {
	ns, trail := r.d.opts.NameServer, r.d.b.Audit
	change := audit.Change{Kind: "route", Name: extText(r.Command, "brokerName")}
	switch r.Code {
	case protocol.ReqPutKvConfig, protocol.ReqDeleteKvConfig:
		get := *r.Command
		get.Code = protocol.ReqGetKvConfig
		_, done := trail.Watch(ctx, r.caller, "kv", extText(&get, "namespace")+"/"+extText(&get, "key"), func() any {
			if a := ns.Serve(r.s, &get); a != nil && a.Code == protocol.RespSuccess {
				return extText(a, "value")
			}
			return nil
		})
		defer done()
	case protocol.ReqDeleteTopicInNamesrv:
		change.Action, change.Name = "delete", extText(r.Command, "topic")
	case protocol.ReqWipeWritePermOfBroker:
		change.Action = "forbid writing"
	case protocol.ReqAddWritePermOfBroker:
		change.Action = "allow writing"
	}
	a := ns.Serve(r.s, r.Command)
	if change.Action != "" && a != nil && a.Code == protocol.RespSuccess && r.d.b.Leader().Here {
		trail.Note(ctx, r.caller, change)
	}
	return a
}

func extText(c *protocol.Command, key string) string {
	value, _ := c.Ext.Get(key)
	return string(value)
}
