package remoting

import (
	"bytes"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// lending is a request that lends its body.
type lending struct {
	protocol.Command
	lent *atomic.Int64
}

func (r *lending) AppendHead(dst []byte, opaque, flag int32) ([]byte, Borrowed) {
	at := len(dst)
	dst = (&protocol.Command{Code: r.Code}).AppendRequest(dst, opaque, flag)
	protocol.EndHead(dst, at, len(r.Body))
	r.lent.Add(1)
	return dst, Borrowed{r.Body, func() { r.lent.Add(-1) }}
}

func TestLentBodiesArriveAndGivenOnesStay(t *testing.T) {
	overDrivers(t, func(t *testing.T, d driverCase) {
		c := start(t, d, Options{}).client(func(o *ClientOptions) { o.AnswerMemory = func(size int) []byte { return make([]byte, size) } })
		sizes := []int{1, MinBorrowed, minOwnBufferFrame - 100, minOwnBufferFrame, 3, clientReadMax + 1, 2 * clientReadMax, 5, 100 << 10}
		bodyOf := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, sizes[i%len(sizes)]) }
		var lent, given atomic.Int64
		kept, errs := make([][]byte, 45), make(chan error, 45)
		for i := range kept {
			c.Go(&lending{protocol.Command{Code: codeEcho, Body: bodyOf(i)}, &lent}, func(answer *protocol.Command, err error) {
				if err == nil {
					kept[i] = bytes.Clone(answer.Body)
					if answer.Given != nil {
						kept[i] = answer.Body
						given.Add(1)
					}
				}
				errs <- err
			})
		}
		for range kept {
			require.NoError(t, wait(t, errs))
		}
		for i := range kept {
			require.True(t, bytes.Equal(bodyOf(i), kept[i]), "answer %d", i)
		}
		require.GreaterOrEqual(t, given.Load(), int64(10), "no read takes one of the two largest whole")
		eventually(t, func() bool { return lent.Load() == 0 }, "all bodies are returned")
	})
}
