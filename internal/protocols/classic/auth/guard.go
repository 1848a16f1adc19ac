package auth

import (
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/classic/codes"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/access"
)

// Guard authenticates and admits the requests of one event loop, to whose goroutine it belongs.
type Guard struct {
	loop     *broker.Loop
	users    func() *access.Service
	failures *admission.Failures

	signer  protocol.Signer
	lastKey int // the index of the key that last matched
}

// NewGuard makes the guard of a loop. If users is nil, tokens are ignored. All guards of a node share failures.
func NewGuard(loop *broker.Loop, users func() *access.Service, failures *admission.Failures) *Guard {
	return &Guard{loop: loop, users: users, failures: failures}
}

// Admit asks admission for a request. The operations of producers and consumers ask for themselves, once the request is decoded.
func (g *Guard) Admit(who *broker.Caller, c *protocol.Command, rule codes.Rule) error {
	switch rule.Action {
	case admission.Send, admission.Consume, admission.Commit, admission.ReadProgress, admission.Connect:
		if g.Screens() && who.User == "" { // before anything is decoded
			return g.loop.Admit(who, admission.Connect, admission.Client.Any())
		}
		return nil
	default:
	}
	on := admission.Resource{Kind: rule.Resource, List: rule.Flags&codes.Lists != 0, Unresolved: rule.Flags&codes.NamesLater != 0}
	if on.List || on.Unresolved || on.Kind != admission.Topic && on.Kind != admission.Group {
		return g.loop.Admit(who, rule.Action, on)
	}
	// Every name in the header has to be admitted: a handler may read another one than the first.
	topic, _ := c.Ext.Get("topic")
	admitted := false
	for _, field := range groupFields {
		if group, _ := c.Ext.Get(field); len(group) > 0 {
			if err := g.loop.Admit(who, rule.Action, admission.Resource{Kind: admission.Group, Name: group, Topic: topic}); err != nil {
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
	return g.loop.Admit(who, rule.Action, on)
}

// groupFields are the header fields that name a consumer group.
var groupFields = []string{"consumerGroup", "groupName", "group", "srcGroup", "destGroup", "compareGroup"}
