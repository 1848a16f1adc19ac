package amqp_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// define posts definitions, and returns a line for each change that is no skip.
func (r *rig) define(path, text string) (lines []string) {
	r.t.Helper()
	var page manage.Page[definitions.Change]
	require.NoError(r.t, r.api("POST", path, json.RawMessage(text), &page))
	for _, c := range page.Items {
		if c.Action != definitions.Skip {
			lines = append(lines, strings.Join(append([]string{c.Action + " " + c.Kind + " " + c.Name}, c.Details...), "; "))
		}
	}
	return lines
}

func (r *rig) export() string {
	var text json.RawMessage
	require.NoError(r.t, r.api("GET", "/definitions", nil, &text))
	return string(text)
}

const rabbitPath = "/definitions/rabbitmq"

func TestAnApplicationFindsItsDefinitionsFromRabbitMQ(t *testing.T) {
	text, err := os.ReadFile("rabbitfile/testdata/definitions.json")
	require.NoError(t, err)
	r := newRig(t, 1, nil)
	empty, planned := r.export(), r.define(rabbitPath+"?dry_run=true", string(text))
	require.Equal(t, empty, r.export())
	require.Equal(t, planned, r.define(rabbitPath, string(text)))
	require.Len(t, planned, 4+6+7, "queues, exchanges and bindings")
	require.Empty(t, r.define(rabbitPath, string(text)))
	imported := r.export()

	// The application declares what it did on RabbitMQ, where neither policies nor the default type were among its arguments.
	c, eu := r.dial(0), r.dialWith(0, amqptest.Options{Host: "eu"})
	const cologne = "Bestellungen für Köln"
	sizes := []any{"ratio", wire.Float32Value(0.5), "kg", wire.Int8Value(5), "fragile", wire.VoidValue(), "x-match", "all"}
	c.declare("orders.new", "x-message-ttl", 600000)
	call[*wire.QueueDeclareOK](c, &wire.QueueDeclare{Queue: "mail", Arguments: fields("x-max-priority", 3)})
	eu.declare(cologne)
	eu.declare(cologne, "x-queue-type", "quorum")
	c.exchange("shop:events", "topic")
	c.exchange("later", "x-delayed-message", "x-delayed-type", "direct")
	c.exchange("prices", "x-jms-topic")
	c.bind("orders.new", "shop:events", "order.*")
	c.bind("mail", "sizes", "", sizes...)
	eu.bind(cologne, "amq.topic", "order.#")
	require.Equal(t, imported, r.export())
	c.refused(wire.PreconditionFailed, &wire.QueueDeclare{Queue: "orders.dead", Durable: true, Arguments: fields("x-max-length", 2)})
	c.refused(wire.PreconditionFailed, &wire.ExchangeDeclare{Exchange: "shop:events", Type: "topic", Durable: true, Arguments: fields("alternate-exchange", "rest")})

	c.publish("shop:events", "order.paid", "a b c")
	require.EqualValues(t, 2, c.status("orders.new").MessageCount)
	require.Equal(t, "b c", c.drain("orders.new"), "the operator's length")
	require.Equal(t, "a", c.drain("orders.dead"), "the policy's dead letters")
	c.publish("shop:events", "user.created", "unrouted")
	parcel := headers("kg", 5, "ratio", wire.Float64Value(0.5), "fragile", "very")
	c.publishWith("shop:events", "parcel.sent", "parcel", parcel)
	c.publishWith("prices", "", "cheap", headers("price", 5))
	c.publishWith("prices", "", "dear", headers("price", 6))
	require.Equal(t, "unrouted parcel dear", c.drain("mail"))
	call[*wire.QueueUnbindOK](c, &wire.QueueUnbind{Queue: "mail", Exchange: "sizes", Arguments: fields(sizes...)})
	c.publishWith("sizes", "", "unbound", parcel)
	c.publishWith("later", "remind", "delayed", headers("x-delay", 1))
	c.consume("mail", 0)
	c.expect("delayed")
}

func TestAPolicyReachesAQueueThatIsInUse(t *testing.T) {
	r := newRig(t, 1, nil)
	c := r.dial(0)
	c.declare("dead")
	c.declare("idle", "x-message-ttl", 600000)
	c.declare("work")
	c.publish("", "idle", "old")
	c.consume("work", 1)
	const file = `{"original_vhost_name":"/","queues":[{"name":"work"},{"name":"idle","arguments":{"x-message-ttl":%d}}],"policies":[
		{"name":"a","pattern":"work","definition":{"dead-letter-exchange":"","dead-letter-routing-key":"dead"}},
		{"name":"b","pattern":"idle","definition":{"dead-letter-exchange":"","dead-letter-routing-key":"dead","message-ttl":0}}]}`
	require.ErrorContains(t, r.api("POST", rabbitPath, json.RawMessage(fmt.Sprintf(file, 5)), nil), "nothing was changed, because queue idle is refused: it exists")
	require.Len(t, r.define(rabbitPath, fmt.Sprintf(file, 600000)), 2)
	testcluster.Until(t, func() error {
		if c.status("dead").MessageCount == 0 {
			return errors.New("the message has not expired")
		}
		return nil
	})
	c.publish("", "work", "new")
	d, _ := c.expect("new")
	c.send(&wire.BasicReject{DeliveryTag: d.DeliveryTag})
	c.consume("dead", 0)
	c.expect("old new")
}

func TestDeclarationsMoveIntoAnotherCluster(t *testing.T) {
	from, to := newRig(t, 3, nil), newRig(t, 3, nil)
	from.define("/definitions", `{"topics":[{"name":"shared","queues":1}]}`)
	declare := func(r *rig) conn {
		c := r.dialWith(1, amqptest.Options{Host: "eu"})
		c.declare("mail:out", "x-max-priority", 2, "x-expires", 600000, "note", wire.TableValue(fields("b", wire.Float32Value(1.5), "a", wire.VoidValue())))
		c.exchange("a b", "topic", "alternate-exchange", "missing")
		c.bind("mail:out", "a b", "no*word")
		c.bind("mail:out", "amq.fanout", "any", "n", 1)
		r.dial(2).declare("shared")
		return c
	}
	c := declare(from)
	lasting := from.export()
	for _, m := range []*wire.QueueDeclare{{Queue: "mine", Exclusive: true}, {Queue: "brief", AutoDelete: true}, {Durable: true}, {Queue: "idle", Arguments: fields("x-expires", 600000)}} {
		c.bind(call[*wire.QueueDeclareOK](c, m).Queue, "a b", "#")
	}
	require.Equal(t, lasting, from.export(), "temporary queues are left out")

	to.define("/definitions", lasting)
	require.Equal(t, lasting, to.export())
	require.Empty(t, to.define("/definitions", lasting))
	c = declare(to)
	require.Equal(t, lasting, to.export())
	c.publishWith("amq.fanout", "", "low", wire.Properties{})
	c.publishWith("amq.fanout", "", "high", property(wire.Priority, wire.Uint8Value(2)))
	require.Equal(t, "high low", c.drain("mail:out"))
	call[*wire.QueueDeleteOK](c, &wire.QueueDelete{Queue: "mail:out"})
	call[*wire.QueueDeleteOK](to.dial(0), &wire.QueueDelete{Queue: "shared"})
	require.NotContains(t, to.export(), "mail", "its topic and its group end with it")
	require.Contains(t, to.export(), `"topics":[{"name":"shared"`, "an adopted topic stays")
}

func TestAWrongQueueRefusesAllDefinitions(t *testing.T) {
	r := newRig(t, 1, map[string]string{"max-topics": "40"})
	r.define("/definitions", `{"topics":[{"name":"taken"}],"groups":[{"name":"lone"}]}`)
	before := r.export()
	var many []string
	for i := range 41 {
		many = append(many, fmt.Sprintf(`{"name":"q%d"}`, i))
	}
	for queues, why := range map[string]string{
		`{"name":"q","arguments":{"x-max-length":"5"}}`:     "must be an integer",
		`{"name":"q","policy":{"max-length":-1}}`:           "must be an integer",
		`{"name":"q","policy":{"ha-mode":"all"}}`:           `has the key "ha-mode"`,
		`{"name":"q","default_type":"stream"}`:              "write classic or quorum",
		`{"name":"amq.q"}`:                                  "no client can declare it",
		`{"name":"q"},{"name":"q","vhost":"/"}`:             "defined twice",
		`{"name":"lone"}`:                                   "group lone exists already",
		`{"name":"taken","arguments":{"x-max-priority":2}}`: "topic taken exists already",
		strings.Join(many, ","):                             "max-topics",
	} {
		err := r.api("POST", "/definitions", json.RawMessage(`{"topics":[{"name":"fresh"}],"queues":[`+queues+`]}`), nil)
		require.ErrorContains(t, err, "nothing was changed")
		require.ErrorContains(t, err, why)
	}
	require.Equal(t, before, r.export())
	require.Equal(t, []string{"create queue taken; adopts topic taken, with its retention"}, r.define("/definitions", `{"queues":[{"name":"taken"}]}`))
}
