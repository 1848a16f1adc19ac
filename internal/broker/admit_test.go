package broker

import (
	"context"
	"iter"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
)

// controlledSend gives a send by a producer group in a controlled environment, which has approved shop and till.
func controlledSend(tb testing.TB) func(producer []byte) error {
	b, permits := benchBroker(tb), records.Table[bool](admission.ProducerPermits)
	require.NoError(tb, b.Records.Write(tb.Context(), permits.Put("shop", true), permits.Put("till", true),
		records.Table[admission.Policy](admission.Policies).Put("environment", admission.Policy{Controlled: true})))
	p, batch, r := b.testPass(), passBatch(), benchSend()
	p.Begin(batch)
	tb.Cleanup(func() { p.End() })
	return func(producer []byte) error {
		r.Producer = producer
		_, err := p.send.Send(admittedSend, &r)
		batch.Msgs, batch.Records, batch.Keys = batch.Msgs[:0], batch.Records[:0], batch.Keys[:0]
		return err
	}
}

func TestAdmissionDoesNotAllocate(t *testing.T) {
	send, producers := controlledSend(t), [][]byte{[]byte("shop"), []byte("till")}
	require.Zero(t, testing.AllocsPerRun(100, func() {
		for _, name := range producers {
			if err := send(name); err != nil {
				t.Fatal(err)
			}
		}
	}))
	require.ErrorContains(t, send([]byte("other")), "is not approved")
}

// BenchmarkEncodeControlled is BenchmarkEncode in a controlled environment.
func BenchmarkEncodeControlled(b *testing.B) {
	send, shop := controlledSend(b), []byte("shop")
	b.ReportAllocs()
	for b.Loop() {
		if err := send(shop); err != nil {
			b.Fatal(err)
		}
	}
}

// notAdmitted are the methods that take a caller and ask no admission, with the reason.
var notAdmitted = map[string]string{
	"Broker.AdmitBodies":             "it only adds to the admission of a look, and only with restrict-bodies",
	"Broker.Disconnect":              "it reports a closed connection",
	"Broker.AuthenticateSecret":      "it finds out who the caller is",
	"Broker.AuthenticateSignature":   "it finds out who the caller is",
	"Broker.Permits":                 "it is Admit without an error",
	"Broker.AuthenticateCertificate": "it finds out who the caller is",
	"Broker.Admin":                   "the use case or the rule of the request code that calls it has asked",
}

// placeholder returns an argument of an operation that is enough to reach admission.
func placeholder(t *testing.T, typ reflect.Type, c *Caller, conn *call) reflect.Value {
	for _, known := range []any{t.Context(), c, conn, Reply{Conn: conn}, admission.View, slices.Values([]popping.Receipt{{}}), &FetchRequest{Reads: []QueueRead{{}}}} {
		if reflect.TypeOf(known).AssignableTo(typ) {
			return reflect.ValueOf(known)
		}
	}
	switch typ.Kind() {
	case reflect.Pointer:
		return reflect.New(typ.Elem())
	case reflect.Slice:
		return reflect.MakeSlice(typ, 1, 1)
	default:
		return reflect.Zero(typ)
	}
}

// invoke calls an operation with placeholders, and returns its error, whether that is a result, comes from its Rest or is answered through Conn.
func invoke(t *testing.T, op reflect.Value, c *Caller) error {
	conn, run := &call{done: make(chan error, 1)}, op.Call
	if op.Type().IsVariadic() {
		run = op.CallSlice
	}
	var args []reflect.Value
	for in := range op.Type().Ins() {
		args = append(args, placeholder(t, in, c, conn))
	}
	for _, result := range run(args) {
		switch r := result.Interface().(type) {
		case error:
			return r
		case []Fetched:
			if r[0].Refusal != nil {
				return r[0].Refusal
			}
		case Rest:
			if r != nil {
				return r(t.Context())
			}
		}
	}
	select {
	case err := <-conn.done:
		return err
	default:
		return nil
	}
}

// operations yields every exported method of Broker and Loop that takes a caller. Those of Loop are yielded during a pass.
func operations(t *testing.T, b *Broker) iter.Seq2[string, reflect.Value] {
	return func(yield func(string, reflect.Value) bool) {
		methodsOf := func(receiver any) {
			v := reflect.ValueOf(receiver)
			for i := range v.NumMethod() {
				name, op := v.Type().Elem().Name()+"."+v.Type().Method(i).Name, v.Method(i)
				for in := range op.Type().Ins() {
					if in == reflect.TypeFor[*Caller]() && notAdmitted[name] == "" {
						yield(name, op)
					}
				}
			}
		}
		methodsOf(b)
		l := b.NewLoop(t.Context(), Driver{Wake: func() {}})
		l.Begin()
		defer l.Submit()
		methodsOf(l)
	}
}

func TestEveryOperationRefusesACallerWithoutRights(t *testing.T) {
	stranger := &Caller{Identity: Identity{Protocol: admission.HTTP, Addr: tester.Addr}}
	viewer := &Caller{Identity: Identity{Protocol: admission.HTTP, Addr: tester.Addr, User: "ada", Role: Viewer}}
	var called []string
	for name, op := range operations(t, benchBroker(t)) {
		called = append(called, name)
		require.ErrorContains(t, invoke(t, op, stranger), "the request names none", name)
		if _, method, _ := strings.Cut(name, "."); !slices.Contains([]string{"Admit", "Bound", "Depth", "Offset", "OffsetsOf", "Partners", "Producers", "Unleased"}, method) { // viewers may look
			require.ErrorContains(t, invoke(t, op, viewer), "ada has the role viewer", name)
		}
	}
	require.Subset(t, called, []string{"Broker.Send", "Broker.Assign", "Loop.Ack", "Loop.Unlock"})
}

func TestOnlyAnOperatorsRecallIsAudited(t *testing.T) {
	b := benchBroker(t)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { _ = b.Run(ctx) })
	user := func(role Role) *Caller {
		return &Caller{Identity: Identity{Protocol: admission.HTTP, Addr: tester.Addr, User: string(role), Role: role}}
	}
	delayed := func() *timers.RecallRequest {
		r := benchSend()
		r.Properties = []byte("TIMER_DELAY_SEC\x013600\x02")
		return &timers.RecallRequest{Topic: "T", Handle: string(b.mustSend(t, &r).Handle)}
	}
	_, err := b.Recall(t.Context(), user(Administrator), delayed())
	require.NoError(t, err)
	_, err = b.RecallAsOperator(t.Context(), user(Developer), delayed())
	require.ErrorContains(t, err, "this needs the role operator")
	_, err = b.RecallAsOperator(t.Context(), user(Operator), delayed())
	require.NoError(t, err)
	events, _, _ := b.Audit.List(audit.Query{Kind: "timer"})
	require.Len(t, events, 1)
	require.Equal(t, "operator", events[0].User)
}
