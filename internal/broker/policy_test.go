package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/records"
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
		_, err := p.send.Send(&r)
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
