package graph

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/internal/filter/jms"
	"github.com/metaqio/metaq/message"
)

// The limits of a filter.
const (
	MaxKeyBytes        = 255
	MaxHeaders         = 32
	MaxExpressionBytes = 8 << 10
)

// Message is what bindings look at.
type Message struct {
	Tag        []byte // the routing key
	Properties []byte
	// FurtherTags are further routing keys, which only exchanges look at.
	FurtherTags []string
	// FurtherHeaders name headers that have no text. They match only a binding that takes any value.
	FurtherHeaders []string
	// MayWait lets delayed exchanges hold the message back; see [Walk.Delays].
	MayWait bool
}

// MessageOf returns the message that has some properties.
func MessageOf(properties []byte) Message {
	tag, _ := message.Property(properties, message.PropertyTags)
	return Message{Tag: tag, Properties: properties}
}

// TypedHeaders finds the headers that a protocol has stored with their types among the properties of a message. It returns nil if there are none.
type TypedHeaders func(properties []byte) jms.Lookup

// headers returns what selectors look at: the typed headers, or else the properties as texts.
func (m *Message) headers(typed TypedHeaders) jms.Lookup {
	if typed != nil {
		if lookup := typed(m.Properties); lookup != nil {
			return lookup
		}
	}
	return func(name string) jms.Value {
		if value, ok := message.Property(m.Properties, name); ok {
			return jms.TextBytes(value)
		}
		return jms.Value{}
	}
}

// condition is the compiled filter of a binding whose source is a topic or a selector exchange.
type condition struct {
	tags, sql filter.Filter
	pattern   *trie // nil: any tag
	selector  *jms.Selector
}

var parser filter.Parser

func compile(f *Filter) (c condition, err error) {
	if c.tags, err = parser.Parse([]byte(filter.TypeTag), []byte(f.Tags)); err != nil {
		return c, refusal.New(refusal.BadExpression, "the tags are wrong: %v", err)
	}
	if f.SQL != "" {
		if c.sql, err = parser.Parse([]byte(filter.TypeSQL92), []byte(f.SQL)); err != nil {
			return c, refusal.New(refusal.BadExpression, "the SQL92 condition is wrong: %v", err)
		}
	}
	if f.Selector != "" {
		if c.selector, err = jms.Compile(f.Selector); err != nil {
			return c, invalid("the selector is wrong: %v", err)
		}
	}
	if f.Pattern != "" {
		c.pattern = new(trie)
		c.pattern.add(f.Pattern)
	}
	return c, nil
}

func (c *condition) matches(m *Message, patterns *matcher) bool {
	return (c.pattern == nil || len(patterns.match(c.pattern, m.Tag)) > 0) && c.tags.MatchProperties(m.Properties) && c.sql.MatchProperties(m.Properties)
}

func (f *Filter) matchesHeaders(m *Message) bool {
	for name, want := range f.Headers {
		value, ok := message.Property(m.Properties, name)
		ok = ok || slices.Contains(m.FurtherHeaders, name)
		if matches := ok && (want == "" || want == string(value)); matches == f.Any {
			return matches
		}
	}
	return !f.Any
}

// fieldsOf says which fields of a filter each type of exchange knows. The empty type stands for a topic.
var fieldsOf = map[Type][]string{"": {"tags", "sql", "pattern"}, Direct: {"key"}, Topic: {"pattern"}, Headers: {"headers", "any"}, Selector: {"selector"}}

// FilterFields names the fields of a filter that a type of exchange knows or, for "", a topic.
func FilterFields(source Type) []string { return fieldsOf[source] }

// Check refuses a filter that is wrong for a type of exchange or, for "", for a topic.
func (f *Filter) Check(source Type) error {
	given := map[string]bool{
		"tags": f.Tags != "", "sql": f.SQL != "", "pattern": f.Pattern != "", "key": f.Key != "", "headers": len(f.Headers) > 0, "any": f.Any, "selector": f.Selector != "",
	}
	for _, field := range slices.Sorted(maps.Keys(given)) {
		if known := fieldsOf[source]; given[field] && !slices.Contains(known, field) {
			return invalid("the filter has the field %s, but the bindings of %s have %s", field, describeSource(source), describeFields(known))
		}
	}
	switch err := f.CheckSize(); {
	case err != nil:
		return err
	case f.Any && len(f.Headers) == 0:
		return invalid("any needs headers")
	case source == Topic && f.Pattern == "":
		return invalid("the binding of a topic exchange needs a pattern; # matches all messages")
	case source == Selector && f.Selector == "":
		return invalid("the binding of a selector exchange needs a selector")
	}
	for name, value := range f.Headers {
		if !message.ValidProperty(name, value+" ") {
			return invalid("header %.100q has no name, or contains one of the bytes 1 and 2", name)
		}
	}
	for word := range strings.SplitSeq(f.Pattern, ".") {
		if len(word) > 1 && strings.ContainsAny(word, "*#") {
			return invalid("pattern %q has the word %q: * and # stand for whole words between dots, as in order.*.created", f.Pattern, word)
		}
	}
	_, err := compile(f)
	return err
}

// CheckSize refuses a filter that exceeds a limit.
func (f *Filter) CheckSize() error {
	switch {
	case len(f.Key)+len(f.Pattern) > MaxKeyBytes:
		return invalid("the key or pattern has %d bytes, the limit is %d", len(f.Key)+len(f.Pattern), MaxKeyBytes)
	case len(f.Headers) > MaxHeaders:
		return invalid("the filter has %d headers, the limit is %d", len(f.Headers), MaxHeaders)
	case len(f.String()) > MaxExpressionBytes:
		return invalid("the filter has %d bytes, the limit is %d", len(f.String()), MaxExpressionBytes)
	}
	return nil
}

func describeSource(t Type) string {
	if t == "" {
		return "a topic"
	}
	return fmt.Sprintf("a %s exchange", t)
}

func describeFields(fields []string) string {
	if len(fields) == 0 {
		return "no filter"
	}
	return "only " + strings.Join(fields, ", ")
}

// String describes the filter for people. It is empty without conditions.
func (f *Filter) String() string {
	var parts []string
	for _, p := range [][2]string{{"tags", f.Tags}, {"pattern", f.Pattern}, {"key", f.Key}, {"sql", f.SQL}, {"selector", f.selectorText()}} {
		if p[1] != "" {
			parts = append(parts, p[0]+": "+p[1])
		}
	}
	var headers []string
	for _, name := range slices.Sorted(maps.Keys(f.Headers)) {
		headers = append(headers, strings.TrimSuffix(name+"="+f.Headers[name], "="))
	}
	if f.Any {
		parts = append(parts, "any: "+strings.Join(headers, ", "))
	} else if len(headers) > 0 {
		parts = append(parts, "all: "+strings.Join(headers, ", "))
	}
	return strings.Join(parts, "; ")
}

// selectorText returns the selector as SQL, unless it is absent or wrong.
func (f *Filter) selectorText() string {
	if f.Selector == "" {
		return ""
	}
	s, err := jms.Compile(f.Selector)
	if err != nil {
		return f.Selector
	}
	return s.String()
}

func invalid(format string, args ...any) error {
	return refusal.New(refusal.InvalidParameter, format, args...)
}
