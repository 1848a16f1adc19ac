package manage

import "github.com/metaqio/metaq/message"

// Ref names a stored message.
type Ref struct {
	Shard    string `json:"shard" path:"shard"`
	Position int64  `json:"position" path:"position" minimum:"0" doc:"In the shard's log."`
}

// Record reads the message at a position.
func (s Shard) Record(position int64) (*message.Record, error) {
	raw, err := s.admin().Record(message.Position(position))
	if err != nil {
		return nil, err
	}
	r := new(message.Record)
	_, err = r.Parse(raw)
	return r, err
}

// Property is the value of a property of a record; empty if it has none.
func Property(r *message.Record, name string) string {
	value, _ := message.Property(r.Properties, name)
	return string(value)
}
