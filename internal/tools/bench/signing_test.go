package bench

import (
	"crypto/tls"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// verifyingWorker refuses requests without the right signature, and counts the others.
type verifyingWorker struct {
	fakeWorker
	key      protocol.SigningKey
	signer   protocol.Signer
	verified *atomic.Int64
}

func (w *verifyingWorker) Serve(s *remoting.Session, c *protocol.Command) {
	if user, _ := c.Ext.Get(protocol.FieldAccessKey); string(user) != "shop" || !w.signer.Verify(&w.key, c) {
		s.Out = c.Reply(protocol.RespNoPermission, "wrong signature").Append(s.Out)
		return
	}
	w.verified.Add(1)
	w.fakeWorker.Serve(s, c)
}

func TestEveryRequestIsSignedAlsoOverTLS(t *testing.T) {
	for name, o := range map[string]ProduceOptions{
		"single":        {},
		"batches":       {Batch: 4, Encoding: protocol.Binary},
		"a full socket": {Size: 100_000, InFlight: 200},
		"scheduled":     {Rate: 100_000},
		"transactions":  {Transaction: true},
		"binary ends":   {Transaction: true, Encoding: protocol.Binary},
	} {
		t.Run(name, func(t *testing.T) {
			f, verified := &fake{queues: map[int32][][]byte{}, waiting: map[int32][]fakePull{}}, new(atomic.Int64)
			o.Target = serve(t, 12, func(remoting.Driver) remoting.Worker {
				return &verifyingWorker{fakeWorker: fakeWorker{f}, key: protocol.NewSigningKey("secret"), verified: verified}
			})
			o.Target.TLS, o.Target.Credentials = &tls.Config{InsecureSkipVerify: true}, protocol.Credentials{AccessKey: "shop", SecretKey: "secret"}
			o.Count, o.Drain = 200, time.Minute
			r, err := Produce(t.Context(), o)
			require.NoError(t, err)
			require.False(t, r.Failed(), "%+v", r)
			got, err := Consume(t.Context(), ConsumeOptions{Target: o.Target, Starts: starts(o.Target, f.ends), Run: r.Run})
			require.NoError(t, err)
			require.False(t, got.Failed(), "%+v", got)
			require.Equal(t, o.Count, got.Received)
			require.Greater(t, verified.Load(), o.Count/int64(max(o.Batch, 1)))

			o.Target.Credentials.SecretKey, o.Size = "wrong", 0
			r, err = Produce(t.Context(), o)
			require.NoError(t, err)
			require.Equal(t, map[string]int64{"NO_PERMISSION": o.Count}, r.Errors)
		})
	}
}
