package kafka

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/frontend"
)

// Many responses have no code of their own, but one for each topic, partition or other element of the request. Clients take a missing
// element for a success or for a fault of the broker. kmsg names the fields of all messages alike, so reflection can fill any of them.

// maxRefusedElements bounds the work and the size of a refusal, which repeats its text for each element.
const maxRefusedElements = 100_000

// mirroredLists has the lists of responses, each with the lists of requests whose elements it answers.
var mirroredLists = map[string][]string{
	"Topics":            {"Topics", "TopicNames", "Dirs.Topics"},
	"Partitions":        {"Partitions"},
	"Groups":            {"Groups", "GroupIDs"},
	"Coordinators":      {"CoordinatorKeys"},
	"Resources":         {"Resources"},
	"Results":           {"Creations", "Filters", "Deletions", "Upsertions", "FeatureUpdates", "Users"},
	"Entries":           {"Entries"},
	"Entity":            {"Entity"},
	"Markers":           {"Markers"},
	"Transactions":      {"Transactions"},
	"TransactionStates": {"TransactionalIDs"},
}

// mirroredKeys has the fields that identify an element of a response, each with its name in requests.
var mirroredKeys = map[string]string{
	"Topic": "Topic", "TopicID": "TopicID", "Partition": "Partition", "Group": "Group", "GroupID": "GroupID", "Key": "Key",
	"ResourceType": "ResourceType", "ResourceName": "ResourceName", "Type": "Type", "Name": "Name", "User": "Name", "Feature": "Feature",
	"TransactionalID": "TransactionalID", "ProducerID": "ProducerID",
}

// refused is a kind of request that always gets the same error.
func refused(maxVersion int16, err error) api {
	return api{0, maxVersion, func(c *call, in kmsg.Request, out kmsg.Response) { c.refuseAll(in, out, err) }}
}

// refuseAll answers a request and each of its elements with an error. It logs the error, because many responses have no text.
func (c *call) refuseAll(in kmsg.Request, out kmsg.Response, err error) {
	_, text := c.explain(ofCluster, err)
	c.fillRefusal(in, out, c.fail(ofCluster, fmt.Errorf("%s: %w", kmsg.NameForKey(in.Key()), err)), text)
}

// fillRefusal puts a code and a text into all places of a response. The connection ends if the request cannot be answered.
func (c *call) fillRefusal(in kmsg.Request, out kmsg.Response, result int16, text *string) {
	r := refusalWriter{call: c, result: result, text: text}
	if err := r.fill(reflect.ValueOf(in).Elem(), reflect.ValueOf(out).Elem()); err != nil {
		c.silent, c.closing = true, frontend.BadRequest(fmt.Errorf("refuse the request %s: %w", kmsg.NameForKey(in.Key()), err))
	}
	if produce, ok := in.(*kmsg.ProduceRequest); ok && produce.Acks == 0 {
		c.silent, c.closing = true, frontend.BadRequest(fmt.Errorf("a send without acknowledgement was refused with error %d", result))
	}
}

type refusalWriter struct {
	call     *call
	result   int16
	text     *string
	elements int
}

// fill makes the struct out the refusal of in, which is a struct, or else a name or a number that identifies out.
func (r *refusalWriter) fill(in, out reflect.Value) error {
	for i := range out.NumField() {
		switch name, field := out.Type().Field(i).Name, out.Field(i); {
		case name == "ErrorCode":
			field.SetInt(int64(r.result))
		case name == "ErrorMessage":
			assign(field, reflect.ValueOf(r.text))
		case mirroredKeys[name] != "" && in.Kind() == reflect.Struct:
			assign(field, in.FieldByName(mirroredKeys[name]))
		case mirroredKeys[name] != "" && assign(field, in):
			in = reflect.Value{} // it identifies out by one field only
		case field.Kind() == reflect.Slice && field.Type().Elem().Kind() == reflect.Struct:
			for _, path := range mirroredLists[name] {
				if err := r.fillList(in, path, field); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// fillList appends a refusal to out for each element of the list that in has at a path, if there is such a list.
func (r *refusalWriter) fillList(in reflect.Value, path string, out reflect.Value) error {
	if in.Kind() != reflect.Struct {
		return nil
	}
	name, rest, nested := strings.Cut(path, ".")
	list := in.FieldByName(name)
	if list.Kind() != reflect.Slice {
		return nil
	}
	if r.elements += list.Len(); r.elements > maxRefusedElements {
		return fmt.Errorf("it has more than %d elements", maxRefusedElements)
	}
	err := r.call.reserve(2 * list.Len()) // with their texts
	for i := 0; i < list.Len() && err == nil; i++ {
		if nested {
			err = r.fillList(list.Index(i), rest, out)
			continue
		}
		element := reflect.New(out.Type().Elem())
		if e, ok := reflect.TypeAssert[interface{ Default() }](element); ok {
			e.Default()
		}
		err = r.fill(list.Index(i), element.Elem())
		out.Set(reflect.Append(out, element.Elem()))
	}
	return err
}

// assign sets a field to a value or to a pointer to it, and reports whether their types allow that.
func assign(field, value reflect.Value) bool {
	switch {
	case !value.IsValid():
		return false
	case field.Type() == value.Type():
		field.Set(value)
	case value.CanAddr() && field.Type() == value.Addr().Type():
		field.Set(value.Addr())
	default:
		return false
	}
	return true
}
