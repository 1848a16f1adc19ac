package compress

import (
	"bytes"
	"compress/zlib"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/message"
)

// MaxSize bounds what a compressed body may become, in bytes.
const MaxSize = 256 << 20

// zstdSlack is the spare capacity that the decoder needs after its output to use its fastest path.
const zstdSlack = 16

var (
	zlibWriters = sync.Pool{New: func() any { return zlib.NewWriter(nil) }}
	lz4Readers  = sync.Pool{New: func() any { return lz4.NewReader(nil) }}
	lz4Writers  = sync.Pool{New: func() any {
		w := lz4.NewWriter(nil)
		// By default each writer has a block of 4 MiB. As in RocketMQ's Java client, the record's CRC replaces the frame's checksum.
		_ = w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false)) // only bad options fail
		return w
	}}
	zstdEncoder = sync.OnceValue(func() *zstd.Encoder {
		e, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1)) // only bad options fail
		return e
	})
	zstdDecoder = sync.OnceValue(func() *zstd.Decoder {
		d, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(MaxSize), zstd.WithDecodeAllCapLimit(true))
		return d
	})
)

// Pack compresses a body with the algorithm that the sysFlag bits in flag select. The returned flag is 0 if compression saves nothing.
func Pack(body []byte, flag int32) ([]byte, int32, error) {
	return PackInto(make([]byte, 0, len(body)/2), body, flag)
}

// PackInto is Pack that overwrites space, as far as its capacity suffices.
func PackInto(space, body []byte, flag int32) ([]byte, int32, error) {
	out := *bytes.NewBuffer(space[:0])
	var err error
	switch flag & message.FlagCompressionMask {
	case message.FlagCompressionZLIB:
		w := zlibWriters.Get().(*zlib.Writer) //nolint:forcetypeassert // nothing else is in the pool
		defer zlibWriters.Put(w)
		w.Reset(&out)
		err = writeAll(w, body)
	case message.FlagCompressionLZ4:
		w := lz4Writers.Get().(*lz4.Writer) //nolint:forcetypeassert // nothing else is in the pool
		defer lz4Writers.Put(w)
		w.Reset(&out)
		err = writeAll(w, body)
	case message.FlagCompressionZSTD:
		packed := zstdEncoder().EncodeAll(body, space[:0])
		out = *bytes.NewBuffer(packed)
	default:
		return body, 0, nil
	}
	if err != nil {
		return nil, 0, fmt.Errorf("compress body: %w", err)
	}
	if out.Len() >= len(body) {
		return body, 0, nil
	}
	return out.Bytes(), flag, nil
}

func writeAll(w io.WriteCloser, body []byte) error {
	if _, err := w.Write(body); err != nil {
		return err
	}
	return w.Close()
}

// Unpack decompresses a body according to its sysFlag. It returns a [*bounded.Error] if the result would exceed MaxSize.
func Unpack(body []byte, sysFlag int32) ([]byte, error) {
	var r io.Reader
	var err error
	switch sysFlag & message.FlagCompressionMask {
	case 0, message.FlagCompressionZLIB:
		r, err = zlib.NewReader(bytes.NewReader(body))
	case message.FlagCompressionLZ4:
		l := lz4Readers.Get().(*lz4.Reader) //nolint:forcetypeassert // nothing else is in the pool
		defer lz4Readers.Put(l)
		l.Reset(bytes.NewReader(body))
		r = l
	case message.FlagCompressionZSTD:
		var h zstd.Header
		if h.Decode(body) == nil && h.HasFCS {
			if h.FrameContentSize > MaxSize {
				err = &bounded.Error{Limit: MaxSize, Unit: "bytes"}
				break
			}
			if plain, err := zstdDecoder().DecodeAll(body, make([]byte, 0, h.FrameContentSize+zstdSlack)); err == nil {
				return plain, nil
			}
		}
		// A body of unknown size, or of several frames, is read as a stream: DecodeAll would take several times the limit to reach it.
		d := zstdReaders.Get().(*zstd.Decoder) //nolint:forcetypeassert // nothing else is in the pool
		defer zstdReaders.Put(d)
		if window := min(zstdWindow(body), MaxSize); window > usualWindow {
			d = newZstdReader(window)
		}
		r, err = d, d.Reset(bytes.NewReader(body))
	default:
		err = fmt.Errorf("compression type %d is unknown", sysFlag&message.FlagCompressionMask>>8)
	}
	if err != nil {
		return nil, fmt.Errorf("unpack body: %w", err)
	}
	plain, err := readPlain(r)
	if err != nil {
		return nil, fmt.Errorf("unpack body: %w", err)
	}
	return plain, nil
}

// smallBodies has buffers for the usual body, which then needs one allocation of its exact size.
var smallBodies = sync.Pool{New: func() any { return new([64 << 10]byte) }}

// readPlain reads a decompressor to its end.
func readPlain(r io.Reader) ([]byte, error) {
	small := smallBodies.Get().(*[64 << 10]byte) //nolint:forcetypeassert // nothing else is in the pool
	defer smallBodies.Put(small)
	for n := 0; n < len(small); { // io.ReadFull would hide the ErrUnexpectedEOF of a decompressor
		more, err := r.Read(small[n:])
		n += more
		if err == io.EOF {
			return bytes.Clone(small[:n]), nil
		} else if err != nil {
			return nil, err
		}
	}
	return bounded.ReadAll(io.MultiReader(bytes.NewReader(small[:]), r), MaxSize)
}

// Name names the compression of a record's sysFlag.
func Name(sysFlag int32) string {
	switch sysFlag & message.FlagCompressionMask {
	case message.FlagCompressionLZ4:
		return "lz4"
	case message.FlagCompressionZSTD:
		return "zstd"
	}
	return "zlib"
}

// zstdWindow is the window that the first frame of a body asks for; 0 if the frame is damaged.
func zstdWindow(body []byte) uint64 {
	var h zstd.Header
	switch {
	case h.Decode(body) != nil:
		return 0
	case h.SingleSegment:
		return h.FrameContentSize
	}
	return h.WindowSize
}
