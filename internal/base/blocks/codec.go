package blocks

import (
	"fmt"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// Codec keeps zstd's state for reuse. The zero value is ready, and any goroutine may use it.
type Codec struct{ encoders, decoders sync.Pool }

// Compress appends one zstd frame with a checksum.
func (c *Codec) Compress(dst, plain []byte) []byte {
	e, ok := c.encoders.Get().(*zstd.Encoder)
	if !ok {
		e, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20)) // the options are valid
	}
	defer c.encoders.Put(e)
	return e.EncodeAll(plain, dst)
}

// Expand decompresses one zstd frame, whose content must have the given size.
func (c *Codec) Expand(frame []byte, size int) ([]byte, error) {
	d, ok := c.decoders.Get().(*zstd.Decoder)
	if !ok {
		d, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true)) // the options are valid
	}
	defer c.decoders.Put(d)
	const slack = 64 // lets the decoder copy in whole words
	plain, err := d.DecodeAll(frame, make([]byte, 0, size+slack))
	if err == nil && len(plain) != size {
		err = fmt.Errorf("the block has %d bytes instead of %d", len(plain), size)
	}
	return plain, err
}
