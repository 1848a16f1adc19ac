package compress

import (
	"bytes"
	"compress/zlib"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/message"
)

// usualWindow is the largest window that the usual levels of zstd ask for. Decoders of such windows are reused and not counted.
const usualWindow = 8 << 20

var zstdReaders = sync.Pool{New: func() any { return newZstdReader(usualWindow) }}

// newZstdReader makes a decoder that starts no goroutine, and so needs no Close.
func newZstdReader(window uint64) *zstd.Decoder {
	d, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(window), zstd.WithDecodeBuffersBelow(0)) // only bad options fail
	return d
}

// UnpackStart decompresses the first limit bytes of a body, and counts the memory as [memory.Meter.ReadAll] does. maxWindow bounds the
// memory that a body may demand for its decoder.
func UnpackStart(m *memory.Meter, body []byte, sysFlag int32, limit, maxWindow int) (plain []byte, read int, err error) {
	var r io.Reader
	switch packed := bytes.NewReader(body); sysFlag & message.FlagCompressionMask {
	case 0, message.FlagCompressionZLIB:
		r, err = zlib.NewReader(packed)
	case message.FlagCompressionLZ4:
		l := lz4Readers.Get().(*lz4.Reader) //nolint:forcetypeassert // nothing else is in the pool
		defer lz4Readers.Put(l)
		l.Reset(packed)
		r = l
	case message.FlagCompressionZSTD:
		d := zstdReaders.Get().(*zstd.Decoder) //nolint:forcetypeassert // nothing else is in the pool
		defer zstdReaders.Put(d)
		body, window := withSmallWindows(body, limit)
		packed.Reset(body)
		if window = min(window, uint64(maxWindow)); window > usualWindow {
			if !m.Use(int(window)) {
				return nil, 0, memory.ErrShort
			}
			defer m.Drop(int(window))
			d = newZstdReader(window)
		}
		r, err = d, d.Reset(packed)
	default:
		err = fmt.Errorf("compression type %d is unknown", sysFlag&message.FlagCompressionMask>>8)
	}
	if err == nil {
		plain, read, err = m.ReadAll(r, limit)
	}
	if err != nil {
		return nil, read, fmt.Errorf("unpack body: %w", err)
	}
	return plain, read, nil
}
