package entry

import "google.golang.org/protobuf/encoding/protowire"

// AuditRecord is an audit record of an administrator's change that is stored elsewhere. The command itself changes no state.
type AuditRecord struct {
	What   string // "put KV configuration"
	Detail string // "ORDER_TOPIC_CONFIG/orders=broker-a:4"
	Actor  string
}

// Kind implements Command.
func (*AuditRecord) Kind() Kind { return KindAuditRecord }

// AppendBody implements Command.
func (c *AuditRecord) AppendBody(dst []byte) []byte {
	return appendString(appendString(appendString(dst, 1, c.What), 2, c.Detail), 15, c.Actor)
}

// ParseBody implements Command.
func (c *AuditRecord) ParseBody(b []byte) error {
	*c = AuditRecord{}
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.What = f.str()
		case 2:
			c.Detail = f.str()
		case 15:
			c.Actor = f.str()
		}
	})
}

// Actor names for changes that a server makes by itself.
const (
	ActorStart = "start" // what is always there is made
	ActorTold  = "told"  // a reset has reached the group
)

// ActorOf returns the administrator who requested a command; "" if nobody did, or if the kind does not record an actor.
func ActorOf(c Command) string {
	if a := actorOf(c); a != ActorStart && a != ActorTold {
		return a
	}
	return ""
}

func actorOf(c Command) string {
	switch c := c.(type) {
	case *PutTopic:
		return c.Actor
	case *DeleteTopic:
		return c.Actor
	case *PutGroup:
		return c.Actor
	case *DeleteGroup:
		return c.Actor
	case *ResetOffsets:
		return c.Actor
	case *DeleteOffsets:
		return c.Actor
	case *PutSetting:
		return c.Actor
	case *EndTransaction: // who decides in the usual course is not asked for
		if c.Decision == Resume {
			return c.Actor
		}
	case *PopMode:
		return c.Actor
	case *AuditRecord:
		return c.Actor
	}
	return ""
}
