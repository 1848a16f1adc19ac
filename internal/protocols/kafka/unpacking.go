package kafka

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/protocols/kafka/batch"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// The batches of a request may unpack to baseUnpackedBytes, and to unpackedFactor times the request's size more.
const baseUnpackedBytes, unpackedFactor = 256 << 20, 64

// unpacking bounds the work and the memory that the batches of a produce request take.
type unpacking struct {
	limit int64
	work  atomic.Int64 // in bytes
	large sync.Mutex   // a request that runs alone gets any memory, so it has one large batch at a time
}

func newUnpacking(requestBytes int) *unpacking {
	return &unpacking{limit: baseUnpackedBytes + unpackedFactor*int64(requestBytes)}
}

// decode converts a batch. The caller calls release when the batch is stored, and also after an error.
func (u *unpacking) decode(ctx context.Context, d batch.Decoder, raw []byte) (_ *batch.Decoded, release func(), _ error) {
	decoded, release, err := u.attempt(ctx, d, raw, 4*int64(d.MaxBytes))
	if !errors.Is(err, batch.ErrTooLarge) {
		return decoded, release, err
	}
	release()
	u.large.Lock()
	d.Large = true
	decoded, releaseMemory, err := u.attempt(ctx, d, raw, int64(d.MaxUnpacked()), 3*int64(d.MaxUnpacked()))
	return decoded, func() { releaseMemory(); u.large.Unlock() }, err
}

// attempt takes the sizes of [memory.Metered].
func (u *unpacking) attempt(ctx context.Context, d batch.Decoder, raw []byte, sizes ...int64) (_ *batch.Decoded, release func(), _ error) {
	ctx, release = memory.Part(ctx)
	if u.work.Load() > u.limit { // producers repeat the batch, and each request stores some
		return nil, release, refuse(code.RequestTimedOut, "the other batches of the request unpack to more than %d bytes: send this one again", u.limit)
	}
	d.Work = &u.work
	decoded, err := memory.Metered(ctx, sizes, func(m *memory.Meter) (*batch.Decoded, error) { return d.Decode(m, raw) })
	return decoded, release, err
}
