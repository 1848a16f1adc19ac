package entry

import "google.golang.org/protobuf/encoding/protowire"

// PutRecord sets a row of a table of records, or deletes it if the value is empty.
type PutRecord struct {
	Table string // has no zero byte
	Key   string
	Value string `json:"-"` // tools do not show it: it may be a password's hash
}

// Kind implements Command.
func (*PutRecord) Kind() Kind { return KindPutRecord }

// AppendBody implements Command.
func (c *PutRecord) AppendBody(dst []byte) []byte {
	return appendString(appendString(appendString(dst, 1, c.Table), 2, c.Key), 3, c.Value)
}

// ParseBody implements Command.
func (c *PutRecord) ParseBody(b []byte) error {
	*c = PutRecord{}
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Table = f.str()
		case 2:
			c.Key = f.str()
		case 3:
			c.Value = f.str()
		}
	})
}
