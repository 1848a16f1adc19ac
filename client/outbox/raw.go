package outbox

import (
	"unicode/utf8"

	"github.com/metaqio/metaq/client"
)

// binarySafeStrings is a second copy of a message's strings, as bytes. It is added to the stored JSON header only if a string is not valid
// UTF-8, because JSON replaces invalid bytes and could make different IDs equal. Earlier releases ignore the copy and read the rest of the
// header.
type binarySafeStrings struct {
	ID         []byte      `json:"id"`
	OrderKey   []byte      `json:"order,omitempty"`
	Keys       [][]byte    `json:"keys,omitempty"`
	Properties [][2][]byte `json:"props,omitempty"`
}

// binarySafeStringsOf returns the strings of m as bytes, or nil if they are all valid UTF-8.
func binarySafeStringsOf(m *client.Message) *binarySafeStrings {
	valid := utf8.ValidString(m.ID) && utf8.ValidString(m.OrderKey)
	for _, key := range m.Keys {
		valid = valid && utf8.ValidString(key)
	}
	for name, value := range m.Properties {
		valid = valid && utf8.ValidString(name) && utf8.ValidString(value)
	}
	if valid {
		return nil
	}
	r := &binarySafeStrings{ID: []byte(m.ID), OrderKey: []byte(m.OrderKey)}
	for _, key := range m.Keys {
		r.Keys = append(r.Keys, []byte(key))
	}
	for name, value := range m.Properties {
		r.Properties = append(r.Properties, [2][]byte{[]byte(name), []byte(value)})
	}
	return r
}

func (r *binarySafeStrings) restore(m *client.Message) {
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
