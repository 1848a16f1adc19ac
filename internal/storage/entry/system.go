package entry

import "google.golang.org/protobuf/encoding/protowire"

// PutSetting records a change of a setting as the administrator wrote it, for the audit log. PutOverride stores the effective value.
type PutSetting struct {
	Name  string
	Value string
	// Scope, if set, names the owner of the setting, and makes all nodes of a cluster store it. Otherwise the command is only an audit
	// record.
	Scope  string
	Delete bool
	Actor  string
}

// Kind implements Command.
func (*PutSetting) Kind() Kind { return KindPutSetting }

// AppendBody implements Command.
func (c *PutSetting) AppendBody(dst []byte) []byte {
	dst = appendString(appendString(appendString(dst, 1, c.Name), 2, c.Value), 3, c.Scope)
	return appendString(appendBool(dst, 4, c.Delete), 15, c.Actor)
}

// ParseBody implements Command.
func (c *PutSetting) ParseBody(b []byte) error {
	*c = PutSetting{}
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Name = f.str()
		case 2:
			c.Value = f.str()
		case 3:
			c.Scope = f.str()
		case 4:
			c.Delete = f.bool()
		case 15:
			c.Actor = f.str()
		}
	})
}
