package mapping

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// maxMillis is the longest time to live, as in RabbitMQ: ten years.
const maxMillis = 315_360_000_000

// comparedArguments have to be equivalent in each declaration of a queue.
var comparedArguments = []string{
	"x-expires", "x-message-ttl", "x-dead-letter-exchange", "x-dead-letter-routing-key", "x-max-length", "x-max-length-bytes", "x-max-priority",
	"x-overflow", "x-single-active-consumer", "x-queue-type", "x-delivery-limit",
}

// Arguments reads the arguments of a queue, and keeps the first error.
type Arguments struct {
	wire.Table
	Err error
}

func (a *Arguments) fail(name, why string) {
	if a.Err == nil {
		a.Err = refuse(wire.PreconditionFailed, "invalid arg '%s': it is %v, and %s", name, a.Get(name), why)
	}
}

// Number returns an integer, or nil.
func (a *Arguments) Number(name string, least, most int64) *int64 {
	if !a.Has(name) {
		return nil
	}
	n, ok := a.Get(name).Int64()
	if !ok || n < least || n > most {
		a.fail(name, "must be an integer from "+strconv.FormatInt(least, 10)+" to "+strconv.FormatInt(most, 10))
		return nil
	}
	return &n
}

// Name returns a short string, or nil.
func (a *Arguments) Name(name string) *string {
	if !a.Has(name) {
		return nil
	}
	s, ok := a.Get(name).Text()
	if !ok || len(s) > wire.MaxShortString {
		a.fail(name, "must be a string of at most 255 bytes")
		return nil
	}
	return &s
}

// Choice returns the value of an argument, whose default is the first of the values.
func (a *Arguments) Choice(name string, values ...string) string {
	s := a.Name(name)
	if s == nil {
		return values[0]
	}
	if !slices.Contains(values, *s) {
		a.fail(name, "must be one of "+strings.Join(values, ", "))
	}
	return *s
}

// quorumDeliveryLimit is the default of x-delivery-limit for a quorum queue.
const quorumDeliveryLimit = 20

// settingsOf reads the arguments of a queue. Like RabbitMQ, it ignores those that it does not know.
func settingsOf(m *wire.QueueDeclare) (s queues.Settings, _ error) {
	a := Arguments{Table: m.Arguments}
	s.MessageTTL, s.Expires = a.Number("x-message-ttl", 0, maxMillis), a.Number("x-expires", 1, maxMillis)
	s.MaxLength, s.MaxBytes = a.Number("x-max-length", 0, math.MaxInt64), a.Number("x-max-length-bytes", 0, math.MaxInt64)
	overflow := a.Choice("x-overflow", "drop-head", "reject-publish", "reject-publish-dlx")
	s.RejectPublish, s.KeepRejected = overflow != "drop-head", overflow == "reject-publish-dlx"
	s.AckTimeout = a.Number("x-consumer-timeout", 1, maxMillis)
	if levels := a.Number("x-max-priority", 0, math.MaxUint8); levels != nil {
		s.MaxPriority = uint8(*levels)
	}
	exchange, key := a.Name("x-dead-letter-exchange"), a.Name("x-dead-letter-routing-key")
	if exchange != nil {
		s.DeadLetters = &queues.DeadLetter{Exchange: *exchange, RoutingKey: key}
	} else if key != nil {
		a.fail("x-dead-letter-routing-key", "needs x-dead-letter-exchange")
	}
	isQuorum := a.Choice("x-queue-type", "classic", "quorum") == "quorum"
	if s.DeliveryLimit = a.Number("x-delivery-limit", math.MinInt64, math.MaxInt32); s.DeliveryLimit == nil && isQuorum {
		s.DeliveryLimit = new(int64(quorumDeliveryLimit))
	} else if s.DeliveryLimit != nil && *s.DeliveryLimit < 0 {
		s.DeliveryLimit = nil
	}
	var isBool bool
	if s.SingleActive, isBool = a.Get("x-single-active-consumer").Bool(); !isBool && a.Has("x-single-active-consumer") {
		a.fail("x-single-active-consumer", "must be a boolean")
	}
	return s, a.Err
}

// DeclareQueue creates a queue, or checks that the one of its name is equivalent.
func DeclareQueue(ctx context.Context, client *queues.Client, name string, m *wire.QueueDeclare) (*queues.Queue, error) {
	client.AwaitAutoDelete(ctx, name)
	if q, err := client.CurrentQueue(ctx, name); err == nil { // like RabbitMQ, it only compares the arguments then
		if err = checkEquivalent(q, m); err == nil {
			client.RenewGrant(ctx, q)
		}
		return q, err
	}
	settings, err := settingsOf(m)
	if err != nil {
		return nil, err
	}
	locator, _ := m.Arguments.Get("x-queue-leader-locator").Text()
	q, err := client.DeclareQueue(ctx, queues.Definition{
		Name: name, Durable: m.Durable, Exclusive: m.Exclusive, AutoDelete: m.AutoDelete, Arguments: m.Arguments.Bytes(), Settings: settings,
		Balanced: locator != "" && locator != "client-local",
	})
	if err != nil {
		return nil, err
	}
	return q, checkEquivalent(q, m)
}

func comparedValue(t wire.Table, name, defaultType string) wire.Value {
	if name == "x-queue-type" && !t.Has(name) {
		return wire.StringValue(cmp.Or(defaultType, "classic"))
	}
	return t.Get(name)
}

// checkEquivalent refuses a declaration that differs from the queue.
func checkEquivalent(q *queues.Queue, m *wire.QueueDeclare) error {
	differs := func(name string, received, current any) error {
		return Inequivalent(name, "queue", q.Name, q.Host, received, current)
	}
	switch {
	case m.Exclusive != q.Exclusive:
		return q.Locked()
	case m.Durable != q.Durable && !q.Exclusive:
		return differs("durable", m.Durable, q.Durable)
	case m.AutoDelete != q.AutoDelete:
		return differs("auto_delete", m.AutoDelete, q.AutoDelete)
	}
	declared, _ := wire.ParseTable(q.Arguments) // it was valid
	for _, name := range comparedArguments {
		if received, current := comparedValue(m.Arguments, name, q.DefaultType), comparedValue(declared, name, q.DefaultType); !wire.Equivalent(current, received) {
			return differs(name, received, current)
		}
	}
	return nil
}

// Inequivalent refuses a declaration that differs in one argument.
func Inequivalent(argument, kind, name, host string, received, current any) error {
	return refuse(wire.PreconditionFailed, "inequivalent arg '%s' for %s '%s' in vhost '%s': received '%v' but current is '%v'", argument, kind, name, host, received, current)
}

// BindingOf returns a binding without its ends. A client's arguments name the same binding as those of a definitions file.
func BindingOf(key string, args wire.Table) *queues.Binding {
	return &queues.Binding{RoutingKey: key, Arguments: plainTable(args).Bytes()}
}

// matchHeaders gives the binding of a headers exchange its conditions.
func matchHeaders(b *queues.Binding, args wire.Table) error {
	a := Arguments{Table: args}
	mode, withX := strings.CutSuffix(a.Choice("x-match", "all", "any", "all-with-x", "any-with-x"), "-with-x")
	b.Any = mode == "any"
	for name, value := range args.All() {
		if string(name) == "x-match" || !withX && bytes.HasPrefix(name, []byte("x-")) {
			continue
		}
		wanted, ok := appendHeaderText(nil, value)
		if !isHeaderProperty(name) || !ok && value.Kind() != wire.KindVoid {
			return refuse(wire.PreconditionFailed, "a headers exchange cannot match the header '%s' with the value %v: it matches numbers, booleans and "+
				"short texts, under names that the server does not use itself", name, value)
		}
		if b.Headers == nil {
			b.Headers = map[string]string{}
		}
		b.Headers[string(name)] = string(wanted)
	}
	return a.Err
}
