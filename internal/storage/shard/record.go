package shard

import (
	"bytes"
	"fmt"

	"github.com/metaqio/metaq/message"
)

// Record is a stored record that is being folded.
type Record struct {
	message.Record
	Labels
}

// Labels are the properties that every message is indexed by. Those that it does not have are nil.
type Labels struct {
	Tags, Keys, UniqueKey []byte
	uniqueAt              int // where UniqueKey is in the properties
}

// FoldBytes has a view fold a record as it is stored.
func FoldBytes(v RecordView, at At, record []byte) (counts bool, err error) {
	var r Record
	if err := at.parse(&r, record); err != nil {
		return false, err
	}
	return v.FoldRecord(at, &r)
}

// parse decodes the record at at.Position into r, and sets at.Size.
func (at *At) parse(r *Record, record []byte) error {
	n, err := r.Parse(record)
	if err != nil {
		return fmt.Errorf("record at %d: %w", at.Position, err)
	}
	at.Size = int32(n)
	r.find(r.Properties)
	return nil
}

// find takes them from a properties string at one look. They alias it.
func (l *Labels) find(props []byte) {
	const short, long = len(message.PropertyKeys), len(message.PropertyUniqueKey) // TAGS is as long as KEYS
	*l = Labels{}
	for at, end := 0, 0; at < len(props); at = end + 1 {
		if end = at + bytes.IndexByte(props[at:], 2); end < at {
			end = len(props)
		}
		entry := props[at:end]
		if len(entry) <= short+1 {
			continue
		}
		switch entry[short] {
		case 1:
			switch string(entry[:short]) {
			case message.PropertyTags:
				l.Tags = entry[short+1:]
			case message.PropertyKeys:
				l.Keys = entry[short+1:]
			}
		case message.PropertyUniqueKey[short]:
			if len(entry) > long+1 && entry[long] == 1 && string(entry[:long]) == message.PropertyUniqueKey {
				l.UniqueKey, l.uniqueAt = entry[long+1:], at+long+1
			}
		}
	}
}
