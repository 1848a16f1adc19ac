package outbox

import (
	"unicode/utf8"

	"github.com/metaqio/metaq/client"
)

// raw has the texts of a message once more, as bytes, if one of them is not UTF-8. JSON replaces what is not, which makes different ids the same.
// Versions that do not know it still read the rest of the head.
type raw struct {
	ID         []byte      `json:"id"`
	OrderKey   []byte      `json:"order,omitempty"`
	Keys       [][]byte    `json:"keys,omitempty"`
	Properties [][2][]byte `json:"props,omitempty"`
}

// rawOf is nil for a message that needs none.
func rawOf(m *client.Message) *raw {
	text := utf8.ValidString(m.ID) && utf8.ValidString(m.OrderKey)
	for _, key := range m.Keys {
		text = text && utf8.ValidString(key)
	}
	for name, value := range m.Properties {
		text = text && utf8.ValidString(name) && utf8.ValidString(value)
	}
	if text {
		return nil
	}
	r := &raw{ID: []byte(m.ID), OrderKey: []byte(m.OrderKey)}
	for _, key := range m.Keys {
		r.Keys = append(r.Keys, []byte(key))
	}
	for name, value := range m.Properties {
		r.Properties = append(r.Properties, [2][]byte{[]byte(name), []byte(value)})
	}
	return r
}

func (r *raw) restore(m *client.Message) {
	m.ID, m.OrderKey, m.Keys, m.Properties = string(r.ID), string(r.OrderKey), nil, nil
	for _, key := range r.Keys {
		m.Keys = append(m.Keys, string(key))
	}
	if len(r.Properties) > 0 {
		m.Properties = make(map[string]string, len(r.Properties))
	}
	for _, p := range r.Properties {
		m.Properties[string(p[0])] = string(p[1])
	}
}
