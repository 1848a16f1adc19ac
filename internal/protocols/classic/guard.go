package classic

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/audit"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// admit asks admission for a request. The operations of producers and consumers ask for themselves, once the request is decoded.
func (w *worker) admit(conn *conn, c *protocol.Command, rule *codeRule) error {
	switch rule.action {
	case admission.Send, admission.Consume, admission.Commit, admission.ReadProgress, admission.Connect:
		if w.screens() && conn.who.User == "" { // before anything is decoded
			return w.loop.Admit(conn.who, admission.Connect, admission.Client.Any())
		}
		return nil
	default:
	}
	on := admission.Resource{Kind: rule.resource, List: rule.flags&lists != 0, Unresolved: rule.flags&namesLater != 0}
	if on.List || on.Unresolved || on.Kind != admission.Topic && on.Kind != admission.Group {
		return w.loop.Admit(conn.who, rule.action, on)
	}
	// Every name in the header has to be admitted: a handler may read another one than the first.
	topic, _ := c.Ext.Get("topic")
	admitted := false
	for _, field := range groupFields {
		if group, _ := c.Ext.Get(field); len(group) > 0 {
			if err := w.loop.Admit(conn.who, rule.action, admission.Resource{Kind: admission.Group, Name: group, Topic: topic}); err != nil {
				return err
			}
			admitted = on.Kind == admission.Group || len(topic) > 0
		}
	}
	if admitted {
		return nil
	}
	if on.Kind == admission.Topic {
		on.Name = topic
	}
	return w.loop.Admit(conn.who, rule.action, on)
}

// groupFields are the header fields that name a consumer group.
var groupFields = []string{"consumerGroup", "groupName", "group", "srcGroup", "destGroup", "compareGroup"}

// admitNames asks admission for the names in the body of a request with the flag namesLater.
func admitNames[T any](r *request, kind admission.Kind, items []T, name func(T) string) error {
	for _, item := range items {
		if err := r.d.b.Admit(r.caller, admission.CreateOrChange, kind.Named(name(item))); err != nil {
			return err
		}
	}
	return nil
}

// changeNames has the name server make a change, and audits it. Settings are audited where they are put into force.
func changeNames(ctx context.Context, r *request) *protocol.Command {
	ns, trail := r.d.opts.NameServer, r.d.b.Audit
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
	if change.Action != "" && a != nil && a.Code == protocol.RespSuccess && r.d.b.Leader().Here {
		trail.Note(ctx, r.caller, change)
	}
	return a
}
