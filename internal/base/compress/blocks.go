package compress

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/klauspost/compress/s2"
)

// A stream of blocks has, for each, a length (u32, big-endian) and so many bytes of S2. No block refers to another one.

// MaxBlock is the maximum number of uncompressed bytes in a block.
const MaxBlock = 256 << 10

// BlockWriter compresses each write separately, and buffers nothing between writes.
type BlockWriter struct {
	To    io.Writer
	block []byte
}

// Write implements io.Writer.
func (w *BlockWriter) Write(b []byte) (done int, err error) {
	for part := range slices.Chunk(b, MaxBlock) {
		w.block = slices.Grow(w.block[:0], 4+s2.MaxEncodedLen(len(part)))
		size := len(s2.Encode(w.block[4:cap(w.block)], part)) //nolint:staticcheck // released nodes read S2
		binary.BigEndian.PutUint32(w.block[:4], uint32(size))
		if _, err := w.To.Write(w.block[:4+size]); err != nil {
			return done, err
		}
		done += len(part)
	}
	return done, nil
}

// BlockReader reads what a [BlockWriter] has written.
type BlockReader struct {
	From               io.Reader
	length             [4]byte
	block, plain, rest []byte
}

// Read implements io.Reader.
func (r *BlockReader) Read(b []byte) (int, error) {
	for len(r.rest) == 0 {
		if err := r.next(); err != nil {
			return 0, err
		}
	}
	n := copy(b, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *BlockReader) next() (err error) {
	if _, err := io.ReadFull(r.From, r.length[:]); err != nil {
		return err
	}
	size := binary.BigEndian.Uint32(r.length[:])
	if size > uint32(s2.MaxEncodedLen(MaxBlock)) {
		return fmt.Errorf("a compressed block has %d bytes, the limit is %d", size, s2.MaxEncodedLen(MaxBlock))
	}
	r.block = slices.Grow(r.block[:0], int(size))[:size]
	if _, err := io.ReadFull(r.From, r.block); err != nil {
		return fmt.Errorf("read a compressed block: %w", err)
	}
	if plain, _ := s2.DecodedLen(r.block); plain > MaxBlock { // Decode reports a bad length
		return fmt.Errorf("a compressed block holds %d bytes, the limit is %d", plain, MaxBlock)
	}
	r.plain, err = s2.Decode(r.plain[:cap(r.plain)], r.block)
	r.rest = r.plain
	return err
}
