package conformance

import (
	"encoding/binary"
	"time"

	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/message"
)

// An option says how a request differs from the usual one; nil: it does not.
type (
	sendOption = func(*sending.Request)
	pullOption = func(*pulling.Request)
	popOption  = func(*popping.Request)
	endOption  = func(*transactions.EndRequest)
)

func apply[T any](v *T, options ...func(*T)) *T {
	for _, o := range options {
		if o != nil {
			o(v)
		}
	}
	return v
}

func combine[T any](options ...func(*T)) func(*T) { return func(v *T) { apply(v, options...) } }

func asBatch(r *sending.Request)        { r.Batch = true }
func sysFlag(f int32) sendOption        { return func(r *sending.Request) { r.SysFlag = f } }
func userFlag(f int32) sendOption       { return func(r *sending.Request) { r.Flag = f } }
func retried(n int32) sendOption        { return func(r *sending.Request) { r.Reconsumed = n } }
func retryLimit(n int32) sendOption     { return func(r *sending.Request) { r.MaxReconsume = n } }
func template(s string) sendOption      { return func(r *sending.Request) { r.DefaultTopic = []byte(s) } }
func templateQueues(n int32) sendOption { return func(r *sending.Request) { r.DefaultQueues = n } }

func answering(r *transactions.EndRequest) { r.Answer = true }

func atMost(n int) pullOption            { return func(r *pulling.Request) { r.Max = int32(n) } }
func waitFor(d time.Duration) pullOption { return func(r *pulling.Request) { r.Suspend = d } }
func byTags(s string) pullOption         { return func(r *pulling.Request) { r.Expression = []byte(s) } }
func bySQL(s string) pullOption          { return combine(byTags(s), filterType("SQL92")) }

func filterType(s string) pullOption {
	return func(r *pulling.Request) { r.ExpressionType = []byte(s) }
}

func committing(at int64) pullOption {
	return func(r *pulling.Request) { r.Commit = message.QueueOffset(at) }
}

// asMember has a pull filtered by the subscription of the heartbeat, which has that version.
func asMember(version int64) pullOption {
	return func(r *pulling.Request) { r.HasExpression, r.Expression, r.SubVersion = false, nil, version }
}

func asSQLMember(version int64) pullOption { return combine(asMember(version), filterType("SQL92")) }

func popAtMost(n int) popOption         { return func(r *popping.Request) { r.Max = int32(n) } }
func popQueue(id int32) popOption       { return func(r *popping.Request) { r.QueueID = id } }
func popWait(d time.Duration) popOption { return func(r *popping.Request) { r.Wait = d } }
func popTags(s string) popOption        { return func(r *popping.Request) { r.Expression = []byte(s) } }
func inOrder(on bool) popOption         { return func(r *popping.Request) { r.Order = on } }
func attempt(id string) popOption       { return func(r *popping.Request) { r.Attempt = []byte(id) } }

func invisible(d time.Duration) popOption {
	return func(r *popping.Request) { r.Invisible = d.Milliseconds() }
}

// props joins names and values to a properties string.
func props(pairs ...string) string {
	var b []byte
	for i := 0; i < len(pairs); i += 2 {
		b = message.AppendProperty(b, pairs[i], pairs[i+1])
	}
	return string(b)
}

type batchMember struct {
	flag             int32
	body, properties string
}

// batch is the body of a batch. Unlike package message, it also writes properties that are too long.
func batch(members ...batchMember) string {
	var b []byte
	for _, m := range members {
		at := len(b)
		b = message.AppendBatchMember(b, m.flag, []byte(m.body), nil)
		binary.BigEndian.PutUint16(b[len(b)-2:], uint16(len(m.properties)))
		b = append(b, m.properties...)
		binary.BigEndian.PutUint32(b[at:], uint32(len(b)-at))
	}
	return string(b)
}

func subscription(topic, tags string, version int64) clients.Subscription {
	return clients.Subscription{Topic: topic, Type: "TAG", Expression: tags, Version: version}
}

func sqlSubscription(topic, condition string, version int64) clients.Subscription {
	return clients.Subscription{Topic: topic, Type: "SQL92", Expression: condition, Version: version}
}

// whole subscribes topics entirely.
func whole(topics []string) (list []clients.Subscription) {
	for _, topic := range topics {
		list = append(list, subscription(topic, "*", 1))
	}
	return list
}

// consumer is a push consumer in a heartbeat. It subscribes its retry topic too, as clients do.
func consumer(group string, subs ...clients.Subscription) *clients.Consumer {
	subs = append(subs, subscription(message.RetryTopic(group), "*", 1))
	return &clients.Consumer{Group: group, Type: "CONSUME_PASSIVELY", Model: "CLUSTERING", From: "CONSUME_FROM_LAST_OFFSET", Subscriptions: subs}
}
