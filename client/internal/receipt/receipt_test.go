package receipt

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// FuzzReceipt reads what servers say of a popped message: what is taken can be acknowledged.
func FuzzReceipt(f *testing.F) {
	f.Add("17 1700000000000 30000 0 2 broker-a 3 42", "0 3 17;2 0 5", int32(3), int64(42))
	f.Add("", "0 3 17;2 0 5", int32(3), int64(42))
	f.Add("", "0 33 17", int32(3), int64(42))
	f.Add("0 1 1 0 0 b 0 9223372036854775807", "", int32(0), int64(0))
	f.Fuzz(func(t *testing.T, text, starts string, queue int32, offset int64) {
		s := &Source{Group: "G", Topic: "T", Broker: "broker-a"}
		rec := message.Record{Topic: []byte("T"), QueueID: queue, QueueOffset: message.QueueOffset(offset)}
		if text != "" {
			rec.Properties = message.AppendProperty(nil, message.PropertyPopReceipt, text)
		}
		l := &Receipt{Source: s}
		if l.Read(&protocol.PopMessageResponse{StartOffsetInfo: []byte(starts)}, &rec, l) != nil {
			return
		}
		a := AckAll([]*Receipt{l}).Acks[0]
		require.Equal(t, []int64{l.Offset}, a.Offsets())
		again := &Receipt{Source: s}
		require.NoError(t, again.parse(string(l.text())))
		require.Equal(t, l, again)
	})
}
