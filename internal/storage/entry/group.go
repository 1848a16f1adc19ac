package entry

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// AttributeLiteParent is the attribute of a group that names the topic whose lite topics it consumes.
const AttributeLiteParent = "lite.bind.topic"

// AttributeExpires is the attribute of a group that is deleted when Kafka's clients no longer use it. Its value is then "true".
const AttributeExpires = "kafka.expires"

// AttributeCommandsOnly is the attribute of a group that a command has created, and that nothing else has used. Such a group holds no
// messages. Its value is then "true".
const AttributeCommandsOnly = "commands.only"

// Group is the configuration of a consumer group (RocketMQ's SubscriptionGroupConfig).
type Group struct {
	Name string
	// ID tells this group from earlier and later ones of its name; 0: none. See [Recreated].
	ID               uint64 `json:",omitempty,string"`
	ConsumeEnable    bool
	FromMinEnable    bool
	BroadcastEnable  bool
	Orderly          bool
	RetryQueues      int32
	RetryMaxTimes    int32
	BrokerID         int64
	SlowBrokerID     int64 // whichBrokerWhenConsumeSlowly
	NotifyIDsChanged bool
	SysFlag          int32
	TimeoutMinutes   int32
	RetryPolicy      string // JSON of groupRetryPolicy, kept as it came
	Attributes       map[string]string
	// Forbidden are the topics that the group may not read, sorted (RocketMQ: updateAndGetGroupForbidden).
	Forbidden []string
}

// Forbids reports whether the group may not read a topic.
func (g *Group) Forbids(topic []byte) bool {
	return len(g.Forbidden) > 0 && slices.Contains(g.Forbidden, string(topic))
}

// Expires reports whether the group has [AttributeExpires].
func (g *Group) Expires() bool { return g.Attributes[AttributeExpires] == "true" }

// CommandsOnly reports whether the group has [AttributeCommandsOnly].
func (g *Group) CommandsOnly() bool { return g.Attributes[AttributeCommandsOnly] == "true" }

// EstablishedBy reports whether a use ends [AttributeExpires] or [AttributeCommandsOnly], which last while only one kind of client uses the
// group. use has the attributes that the use would give a new group.
func (g *Group) EstablishedBy(use map[string]string) bool {
	return g.Expires() && use[AttributeExpires] == "" || g.CommandsOnly() && use[AttributeCommandsOnly] == ""
}

// Established returns a group's attributes without [AttributeExpires] and [AttributeCommandsOnly]. It does not change its argument.
func Established(attributes map[string]string) map[string]string {
	rest := maps.Clone(attributes)
	delete(rest, AttributeExpires)
	delete(rest, AttributeCommandsOnly)
	if len(rest) == 0 {
		return nil
	}
	return rest
}

// DefaultGroup returns the configuration of a group that is created automatically on first use.
func DefaultGroup(name string) Group {
	return Group{
		Name: name, ConsumeEnable: true, FromMinEnable: true, BroadcastEnable: true, RetryQueues: 1, RetryMaxTimes: 16,
		SlowBrokerID: 1, NotifyIDsChanged: true, TimeoutMinutes: 15,
	}
}

// Equal reports whether both have the same configuration. The ID is no part of that.
func (g *Group) Equal(o *Group) bool {
	a, b := *g, *o
	a.Attributes, b.Attributes = nil, nil
	return a.comparable() == b.comparable() && maps.Equal(g.Attributes, o.Attributes) && slices.Equal(g.Forbidden, o.Forbidden)
}

type comparableGroup struct {
	name, policy                                 string
	consume, fromMin, broadcast, orderly, notify bool
	retryQueues, retryMax, sysFlag, timeout      int32
	broker, slow                                 int64
}

func (g *Group) comparable() comparableGroup {
	return comparableGroup{g.Name, g.RetryPolicy, g.ConsumeEnable, g.FromMinEnable, g.BroadcastEnable, g.Orderly, g.NotifyIDsChanged,
		g.RetryQueues, g.RetryMaxTimes, g.SysFlag, g.TimeoutMinutes, g.BrokerID, g.SlowBrokerID}
}

// PutGroup creates a group or replaces its configuration.
type PutGroup struct {
	Group Group
	Actor string
}

// Kind implements Command.
func (*PutGroup) Kind() Kind { return KindPutGroup }

// AppendBody implements Command.
func (c *PutGroup) AppendBody(dst []byte) []byte {
	dst = c.Group.appendFields(dst)
	dst = appendString(dst, 15, c.Actor)
	return c.Group.appendLater(dst)
}

// AppendFields appends the group's fields; views store groups in this form.
func (g *Group) AppendFields(dst []byte) []byte { return g.appendLater(g.appendFields(dst)) }

// appendLater appends the fields whose numbers follow that of the actor.
func (g *Group) appendLater(dst []byte) []byte {
	for _, topic := range g.Forbidden {
		dst = protowire.AppendString(protowire.AppendTag(dst, 16, protowire.BytesType), topic)
	}
	return appendInt(dst, 17, int64(g.ID))
}

func (g *Group) appendFields(dst []byte) []byte {
	dst = appendString(dst, 1, g.Name)
	dst = appendBool(dst, 2, g.ConsumeEnable)
	dst = appendBool(dst, 3, g.FromMinEnable)
	dst = appendBool(dst, 4, g.BroadcastEnable)
	dst = appendBool(dst, 5, g.Orderly)
	dst = appendInt(dst, 6, int64(g.RetryQueues))
	dst = appendInt(dst, 7, int64(g.RetryMaxTimes))
	dst = appendInt(dst, 8, g.BrokerID)
	dst = appendInt(dst, 9, g.SlowBrokerID)
	dst = appendBool(dst, 10, g.NotifyIDsChanged)
	dst = appendInt(dst, 11, int64(g.SysFlag))
	dst = appendInt(dst, 12, int64(g.TimeoutMinutes))
	dst = appendString(dst, 13, g.RetryPolicy)
	return appendMap(dst, 14, g.Attributes)
}

func (g *Group) set(n protowire.Number, f field) (err error) {
	switch n {
	case 1:
		g.Name = f.str()
	case 2:
		g.ConsumeEnable = f.bool()
	case 3:
		g.FromMinEnable = f.bool()
	case 4:
		g.BroadcastEnable = f.bool()
	case 5:
		g.Orderly = f.bool()
	case 6:
		g.RetryQueues = f.int32()
	case 7:
		g.RetryMaxTimes = f.int32()
	case 8:
		g.BrokerID = f.int()
	case 9:
		g.SlowBrokerID = f.int()
	case 10:
		g.NotifyIDsChanged = f.bool()
	case 11:
		g.SysFlag = f.int32()
	case 12:
		g.TimeoutMinutes = f.int32()
	case 13:
		g.RetryPolicy = f.str()
	case 14:
		if g.Attributes == nil {
			g.Attributes = map[string]string{}
		}
		err = parseMapEntry(g.Attributes, f.bytes)
	case 16:
		g.Forbidden = append(g.Forbidden, f.str())
	case 17:
		g.ID = f.num
	}
	return err
}

// ParseFields reads what AppendFields wrote.
func (g *Group) ParseFields(b []byte) error {
	*g = Group{}
	return parse(b, g.set)
}

// ParseBody implements Command.
func (c *PutGroup) ParseBody(b []byte) error {
	*c = PutGroup{}
	return parse(b, func(n protowire.Number, f field) error {
		if n == 15 {
			c.Actor = f.str()
			return nil
		}
		return c.Group.set(n, f)
	})
}

// DeleteGroup removes a group and, if asked to, its offsets.
type DeleteGroup struct {
	Name         string
	CleanOffsets bool
	Actor        string
}

// Kind implements Command.
func (*DeleteGroup) Kind() Kind { return KindDeleteGroup }

// AppendBody implements Command.
func (c *DeleteGroup) AppendBody(dst []byte) []byte {
	dst = appendBool(appendString(dst, 1, c.Name), 2, c.CleanOffsets)
	return appendString(dst, 15, c.Actor)
}

// ParseBody implements Command.
func (c *DeleteGroup) ParseBody(b []byte) error {
	*c = DeleteGroup{}
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Name = f.str()
		case 2:
			c.CleanOffsets = f.bool()
		case 15:
			c.Actor = f.str()
		}
	})
}
