package mapping

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// The keys of a policy that a queue can have. Each stands for the argument with the prefix x-.
var (
	policyLimits = []string{"consumer-timeout", "delivery-limit", "expires", "max-length", "max-length-bytes", "message-ttl"}
	policyKeys   = append([]string{"dead-letter-exchange", "dead-letter-routing-key", "overflow"}, policyLimits...)
)

// IsPolicyKey reports whether a key of RabbitMQ's policies has a counterpart in the settings of a queue.
func IsPolicyKey(key string) bool { return slices.Contains(policyKeys, key) }

// Combine returns what applies if a key of a policy has two values, either of which may be nil: the stricter limit, and otherwise the first.
func Combine(key string, first, second json.RawMessage) json.RawMessage {
	var a, b int64
	switch {
	case first == nil:
		return second
	case second == nil, !slices.Contains(policyLimits, key), json.Unmarshal(first, &a) != nil:
		return first
	case json.Unmarshal(second, &b) != nil: // a wrong value stays, to be refused
		return second
	case key == "delivery-limit" && (a < 0 || b < 0): // no limit
		a, b = b, a
	}
	if b < a {
		return second
	}
	return first
}

// Notation implements [queues.Notation].
type Notation struct{}

// Read gives arguments and policy RabbitMQ's precedence.
func (Notation) Read(q *queues.QueueDefinition) (d queues.Definition, err error) {
	d = queues.Definition{Name: q.Name, Durable: !q.Transient}
	if len(q.Name) > wire.MaxShortString || len(q.Host) > wire.MaxShortString || strings.HasPrefix(q.Name, queues.ReservedPrefix) || strings.ContainsAny(q.Name, "\r\n") {
		return d, fmt.Errorf("no client can declare it: a name has up to %d bytes, no line ends, and not the prefix %s", wire.MaxShortString, queues.ReservedPrefix)
	}
	if q.DefaultType != "" && q.DefaultType != "classic" && q.DefaultType != "quorum" {
		return d, fmt.Errorf("default_type is %.60q: write classic or quorum", q.DefaultType)
	}
	declared, err := TableOf(q.Arguments)
	if err != nil {
		return d, withoutCode(err)
	}
	d.Arguments = declared.Bytes()
	effective, err := withPolicy(q, comparedValue(declared, "x-queue-type", q.DefaultType).String())
	if err == nil {
		_, err = settingsOf(&wire.QueueDeclare{Durable: d.Durable, Arguments: declared})
	}
	if err == nil {
		d.Settings, err = settingsOf(&wire.QueueDeclare{Durable: d.Durable, Arguments: effective})
	}
	return d, withoutCode(err)
}

// withPolicy returns the arguments with which a client would get the same queue without a policy.
func withPolicy(q *queues.QueueDefinition, kind string) (wire.Table, error) {
	all := queues.Values{}
	all["x-queue-type"], _ = json.Marshal(kind) // it is a string
	maps.Copy(all, q.Arguments)
	for _, key := range slices.Sorted(maps.Keys(q.Policy)) {
		first, second := all["x-"+key], q.Policy[key]
		if !IsPolicyKey(key) {
			return wire.Table{}, fmt.Errorf("its policy has the key %.60q; possible are %s", key, strings.Join(policyKeys, ", "))
		} else if key == "overflow" && kind == "quorum" {
			first, second = second, first
		}
		all["x-"+key] = Combine(key, first, second)
	}
	if all["x-dead-letter-exchange"] == nil { // unlike arguments, a policy may have only the key
		delete(all, "x-dead-letter-routing-key")
	}
	return TableOf(all)
}

// Values implements [queues.Notation].
func (Notation) Values(arguments []byte) queues.Values {
	t, _ := wire.ParseTable(arguments) // it was valid
	return valuesOf(t)
}

// CheckEquivalent implements [queues.Notation].
func (Notation) CheckEquivalent(q *queues.Queue, d *queues.Definition) error {
	t, _ := wire.ParseTable(d.Arguments) // it was valid
	return withoutCode(checkEquivalent(q, &wire.QueueDeclare{Durable: d.Durable, Arguments: t}))
}

// withoutCode leaves the text of an error that no client of AMQP gets.
func withoutCode(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(Reason(err))
}

// Reason returns the text of an error without a reply code.
func Reason(err error) string {
	if e, ok := errors.AsType[*wire.Error](err); ok {
		return strings.TrimPrefix(e.Text, e.Code.String()+" - ")
	}
	return err.Error()
}
