package confirm

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

// State has the values of an object by the path of their field. A missing field is empty.
type State map[string]string

// Bounds of a token, which has to fit into a header. What exceeds them counts by its digest.
const (
	maxValueBytes = 80
	maxTokenBytes = 4 << 10
	restField     = "(other fields)"
)

// Leaves flattens a JSON document. An array is one value.
func Leaves(document string) State {
	var object map[string]json.RawMessage
	if json.Unmarshal([]byte(document), &object) != nil {
		_ = json.Unmarshal([]byte(document), &document) // a string loses its quotes; anything else stays
		return State{"": document}
	}
	all := State{}
	for name, raw := range object {
		for below, value := range Leaves(string(raw)) {
			all[strings.TrimSuffix(name+"."+below, ".")] = value
		}
	}
	return all
}

// StateOf returns the fields of a value's JSON.
func StateOf(value any) State {
	document, _ := json.Marshal(value) // descriptions consist of texts, numbers and times
	return Leaves(string(document))
}

func digest(text string) string { return fmt.Sprintf("#%.6x", sha256.Sum256([]byte(text))) }

// Short returns a value as a token has it.
func Short(value string) string {
	if len(value) <= maxValueBytes && utf8.ValidString(value) {
		return value
	}
	return strings.ToValidUTF8(value[:min(len(value), maxValueBytes/2)], "") + "… " + digest(value)
}

// bounded returns the state as a token has it.
func (s State) bounded() State {
	short, size, rest := State{}, 0, ""
	for _, field := range slices.Sorted(maps.Keys(s)) {
		value := Short(s[field])
		if value == "" {
			continue
		}
		if size += len(field) + len(value) + len(`"":"",`); size <= maxTokenBytes {
			short[field] = value
		} else {
			rest = digest(rest + field + "=" + value)
		}
	}
	if rest != "" {
		short[restField] = rest
	}
	return short
}

// Token encodes the state for a form or a header.
func (s State) Token() string {
	document, _ := json.Marshal(s.bounded()) // texts do not fail
	return base64.RawURLEncoding.EncodeToString(document)
}

// Parse decodes a token.
func Parse(token string) (s State, ok bool) {
	document, err := base64.RawURLEncoding.DecodeString(token)
	return s, err == nil && json.Unmarshal(document, &s) == nil && s != nil
}

// Difference is a field that has changed.
type Difference struct{ Field, Was, Is string }

func (d Difference) String() string { return fmt.Sprintf("%s was %q and is %q", d.Field, d.Was, d.Is) }

// Since lists what has changed since a state from [Parse], by field.
func (s State) Since(seen State) (list []Difference) {
	now, fields := s.bounded(), maps.Clone(seen)
	maps.Copy(fields, now)
	for _, field := range slices.Sorted(maps.Keys(fields)) {
		if seen[field] != now[field] {
			list = append(list, Difference{field, seen[field], now[field]})
		}
	}
	return list
}
