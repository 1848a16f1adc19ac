package rabbitfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/metaqio/metaq/internal/usecases/queues"
)

// File is what an import needs of a definitions.json. Its JSON is such a file again, without password hashes and other secrets.
type File struct {
	Host     string `json:"original_vhost_name,omitempty"` // of a file with one virtual host
	Metadata object `json:"metadata,omitempty"`            // likewise

	Hosts            []host       `json:"vhosts,omitempty"`
	Queues           []queue      `json:"queues,omitempty"`
	Exchanges        []exchange   `json:"exchanges,omitempty"`
	Bindings         []binding    `json:"bindings,omitempty"`
	Policies         []policy     `json:"policies,omitempty"`
	Parameters       []parameter  `json:"parameters,omitempty"`
	GlobalParameters []named      `json:"global_parameters,omitempty"`
	Users            []named      `json:"users,omitempty"`
	Permissions      []permission `json:"permissions,omitempty"`
	TopicPermissions []permission `json:"topic_permissions,omitempty"`

	Unknown []string `json:"unknown_sections,omitempty"` // the names of other lists
}

// object is a JSON object. RabbitMQ writes some empty ones as [].
type object queues.Values

func (o *object) UnmarshalJSON(text []byte) error {
	if string(bytes.Join(bytes.Fields(text), nil)) == "[]" {
		return nil
	}
	err := json.Unmarshal(text, (*queues.Values)(o))
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		wrong.Offset = 0 // it is not that in the file
	}
	return err
}

// text returns a member that is a string, or "".
func (o object) text(name string) (s string) {
	_ = json.Unmarshal(o[name], &s)
	return s
}

var wholeNumber = regexp.MustCompile(`^(-?\d+)\.0+$`)

// withIntegers returns a copy with 60000 for 60000.0, as some programs write it.
func (o object) withIntegers() queues.Values {
	values := queues.Values{}
	for name, value := range o {
		values[name] = wholeNumber.ReplaceAll(value, []byte("$1"))
	}
	return values
}

type named struct {
	Name string `json:"name"`
}

// hosted is an entry of a virtual host, which a file of one virtual host does not name.
type hosted struct {
	Host string `json:"vhost,omitempty"`
}

type host struct {
	named
	Metadata    object `json:"metadata,omitempty"`
	DefaultType string `json:"default_queue_type,omitempty"`
}

type queue struct {
	named
	hosted
	Type       string `json:"type,omitempty"`
	Durable    *bool  `json:"durable,omitempty"` // nil: true
	AutoDelete bool   `json:"auto_delete,omitempty"`
	Exclusive  bool   `json:"exclusive,omitempty"`
	Arguments  object `json:"arguments,omitempty"`
}

type exchange struct {
	named
	hosted
	Type       string `json:"type"`
	Durable    *bool  `json:"durable,omitempty"` // nil: true
	AutoDelete bool   `json:"auto_delete,omitempty"`
	Internal   bool   `json:"internal,omitempty"`
	Arguments  object `json:"arguments,omitempty"`
}

type binding struct {
	hosted
	Source          *string `json:"source"`
	Destination     string  `json:"destination"`
	DestinationType string  `json:"destination_type"`
	RoutingKey      *string `json:"routing_key"`
	Arguments       object  `json:"arguments,omitempty"`
}

type policy struct {
	named
	hosted
	Pattern    *string `json:"pattern"`
	ApplyTo    string  `json:"apply-to,omitempty"` // "": all
	Priority   float64 `json:"priority,omitempty"`
	Definition object  `json:"definition"`
}

// operatorPolicy is the component of a parameter whose value is a policy.
const operatorPolicy = "operator_policy"

type parameter struct {
	named
	hosted
	Component string          `json:"component"`
	Value     json.RawMessage `json:"value,omitempty"`
}

type permission struct {
	hosted
	User     string `json:"user"`
	Exchange string `json:"exchange,omitempty"`
}

// Parse reads the text of a file. Like RabbitMQ, it ignores the fields of an entry that it does not know.
func Parse(text []byte) (*File, error) {
	if !utf8.Valid(text) {
		return nil, errors.New("is not UTF-8: save the file in that encoding")
	}
	var f File
	var sections queues.Values
	for _, into := range []any{&sections, &f} {
		if err := json.Unmarshal(text, into); err != nil {
			return nil, explain(text, err)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(sections)) {
		var list []json.RawMessage
		if !isSection(name) && json.Unmarshal(sections[name], &list) == nil && len(list) > 0 {
			f.Unknown = append(f.Unknown, name)
		}
	}
	for i, p := range f.Parameters {
		if p.Component != operatorPolicy { // the addresses of shovels and upstreams have passwords
			f.Parameters[i].Value = nil
		}
	}
	return &f, f.checkComplete()
}

func isSection(name string) bool {
	return slices.ContainsFunc(reflect.VisibleFields(reflect.TypeFor[File]()), func(f reflect.StructField) bool {
		return strings.EqualFold(f.Tag.Get("json"), name+",omitempty")
	})
}

// explain gives an error of package json its line, and the words of the file.
func explain(text []byte, err error) error {
	line := func(offset int64) string {
		if offset == 0 {
			return ""
		}
		return fmt.Sprintf("line %d: ", 1+bytes.Count(text[:min(int(offset), len(text))], []byte("\n")))
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return fmt.Errorf("%sRabbitMQ's definitions are JSON: %w", line(syntax.Offset), err)
	}
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err
	}
	wanted := map[reflect.Kind]string{reflect.Bool: "true or false", reflect.String: "a string", reflect.Float64: "a number", reflect.Slice: "a list"}
	field := strings.NewReplacer("named.", "", "hosted.", "").Replace(wrong.Field)
	return fmt.Errorf("%s%s needs %s, and has a JSON %s", line(wrong.Offset), cmp.Or(field, "the file"), cmp.Or(wanted[wrong.Type.Kind()], "an object"), wrong.Value)
}

// checkComplete refuses an entry without a field that has no default.
func (f *File) checkComplete() error {
	lacks := func(section string, index int, fields string) error {
		return fmt.Errorf("entry %d of %s needs %s", index+1, section, fields)
	}
	if i := slices.IndexFunc(f.Queues, func(q queue) bool { return q.Name == "" }); i >= 0 {
		return lacks("queues", i, "a name")
	}
	if i := slices.IndexFunc(f.Exchanges, func(e exchange) bool { return e.Type == "" }); i >= 0 {
		return lacks("exchanges", i, "a type")
	}
	for i, b := range f.Bindings {
		switch {
		case b.Source == nil || b.Destination == "" || b.RoutingKey == nil:
			return lacks("bindings", i, "source, destination and routing_key")
		case b.DestinationType != "queue" && b.DestinationType != "exchange":
			return lacks("bindings", i, fmt.Sprintf("the destination_type queue or exchange, not %.60q", b.DestinationType))
		}
	}
	return nil
}
