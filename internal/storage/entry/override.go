package entry

import "google.golang.org/protobuf/encoding/protowire"

// Override is the value of a setting that an administrator has set over the network.
type Override struct {
	Name, Value string
	Replaces    string // what the configuration said at that time
	Time        int64  // ms
	Actor       string
}

// AppendFields appends the override's fields; views store it in this form.
func (o *Override) AppendFields(dst []byte) []byte {
	dst = appendString(appendString(appendString(dst, 1, o.Name), 2, o.Value), 3, o.Replaces)
	return appendString(appendInt(dst, 4, o.Time), 15, o.Actor)
}

// ParseFields reads what AppendFields wrote.
func (o *Override) ParseFields(b []byte) error {
	*o = Override{}
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			o.Name = f.str()
		case 2:
			o.Value = f.str()
		case 3:
			o.Replaces = f.str()
		case 4:
			o.Time = f.int()
		case 15:
			o.Actor = f.str()
		}
	})
}

// PutOverride stores an override, and replaces an earlier one with the same name.
type PutOverride struct{ Override }

// Kind implements Command.
func (*PutOverride) Kind() Kind { return KindPutOverride }

// AppendBody implements Command.
func (c *PutOverride) AppendBody(dst []byte) []byte { return c.AppendFields(dst) }

// ParseBody implements Command.
func (c *PutOverride) ParseBody(b []byte) error { return c.ParseFields(b) }

// DeleteOverride ends an override.
type DeleteOverride struct{ Name string }

// Kind implements Command.
func (*DeleteOverride) Kind() Kind { return KindDeleteOverride }

// AppendBody implements Command.
func (c *DeleteOverride) AppendBody(dst []byte) []byte { return appendString(dst, 1, c.Name) }

// ParseBody implements Command.
func (c *DeleteOverride) ParseBody(b []byte) error {
	var o Override
	err := o.ParseFields(b)
	c.Name = o.Name
	return err
}
