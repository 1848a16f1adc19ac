package batch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"

	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/message"
)

// The compressions, as the attributes of a batch name them.
const (
	codecNone = iota
	codecGzip
	codecSnappy
	codecLZ4
	codecZstd
)

// maxZstdWindow is what the highest level of Java's encoder asks for.
const maxZstdWindow = 128 << 20

var gzipReaders = sync.Pool{New: func() any { return new(gzip.Reader) }}

// unpack returns the records of a batch.
func (d Decoder) unpack(m *memory.Meter, codec int16, packed []byte) (plain []byte, err error) {
	size, limit := 0, d.MaxUnpacked()
	switch codec {
	case codecNone:
		plain, size = packed, len(packed)
	case codecGzip:
		r := gzipReaders.Get().(*gzip.Reader) //nolint:forcetypeassert // nothing else is in the pool
		defer gzipReaders.Put(r)
		if err = r.Reset(bytes.NewReader(packed)); err == nil {
			plain, size, err = m.ReadAll(r, limit+1)
		}
	case codecSnappy:
		plain, size, err = unpackSnappy(m, packed, limit)
	case codecLZ4:
		plain, size, err = compress.UnpackStart(m, packed, message.FlagCompressionLZ4, limit+1, 0)
	case codecZstd:
		plain, size, err = compress.UnpackStart(m, packed, message.FlagCompressionZSTD, limit+1, maxZstdWindow)
	default:
		return nil, ErrCompression
	}
	d.count(min(size, limit))
	switch {
	case size > limit:
		return nil, d.tooLarge()
	case err != nil && !errors.Is(err, memory.ErrShort):
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return plain, err
}

// Java frames its Snappy blocks: a head that begins with this, then each block behind its length.
const xerialMagic, xerialHeadBytes = "\x82SNAPPY\x00", 16

var errBlock = errors.New("a Snappy block is cut off")

// unpackSnappy stops before the block that exceeds the limit, and returns the size with that block.
func unpackSnappy(m *memory.Meter, packed []byte, limit int) (plain []byte, size int, _ error) {
	framed := len(packed) >= xerialHeadBytes && bytes.HasPrefix(packed, []byte(xerialMagic))
	if framed {
		packed = packed[xerialHeadBytes:]
	}
	defer func() { m.Drop(len(plain)) }() // the caller counts the result
	for len(packed) > 0 {
		block := packed
		packed = nil
		if framed {
			if len(block) < 4 || int64(binary.BigEndian.Uint32(block)) > int64(len(block)-4) {
				return plain, size, errBlock
			}
			end := 4 + int(binary.BigEndian.Uint32(block))
			block, packed = block[4:end], block[end:]
		}
		n, err := s2.DecodedLen(block)
		if size += n; err != nil || size > limit {
			return plain, size, err
		}
		if !m.Use(n) {
			return plain, size, memory.ErrShort
		}
		plain = slices.Grow(plain, n)[:size]
		if _, err := s2.Decode(plain[size-n:], block); err != nil {
			return plain, size, err
		}
	}
	return plain, size, nil
}
