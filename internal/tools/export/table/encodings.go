package table

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"
)

// padding is how many values a page may encode beyond its own: writers fill their last block.
const padding = 1 << 16

// checkLevels checks the repetition and definition levels of a page, and returns its values. A page of version 2 has its levels apart, and one of
// version 1 in data, each kind behind its length.
func checkLevels(h *format.PageHeader, leaf parquet.LeafColumn, apart, data []byte, values int64) ([]byte, error) {
	repetition, definition := bits.Len(uint(leaf.MaxRepetitionLevel)), bits.Len(uint(leaf.MaxDefinitionLevel))
	if h.Type == format.DictionaryPage {
		return data, nil
	}
	if h.Type == format.DataPageV2 {
		n := h.DataPageHeaderV2.V.RepetitionLevelsByteLength
		if repetition > 0 && !runsFit(apart[:n], repetition, values) || definition > 0 && !runsFit(apart[n:], definition, values) {
			return nil, errPage
		}
		return data, nil
	}
	encodings := [2]format.Encoding{h.DataPageHeader.V.RepetitionLevelEncoding, h.DataPageHeader.V.DefinitionLevelEncoding}
	for i, width := range [2]int{repetition, definition} {
		if width == 0 {
			continue
		}
		if len(data) < 4 || int64(binary.LittleEndian.Uint32(data)) > int64(len(data)-4) {
			return nil, errPage
		}
		levels := data[4:][:binary.LittleEndian.Uint32(data)]
		fits := int64(len(levels))*8/int64(width) <= values+padding // packed without runs
		if encodings[i] == format.RLE {
			fits = runsFit(levels, width, values)
		}
		if !fits {
			return nil, errPage
		}
		data = data[4+len(levels):]
	}
	return data, nil
}

// checkValues checks that encoded values are no more than their page has. It returns the bytes that they repeat of each other.
func checkValues(encoding format.Encoding, data []byte, values int64) (repeated int64, err error) {
	fits := true
	switch encoding {
	case format.Plain, format.ByteStreamSplit:
	case format.PlainDictionary, format.RLEDictionary: //nolint:staticcheck // older writers still use the first
		fits = len(data) == 0 || runsFit(data[1:], int(data[0]), values)
	case format.DeltaBinaryPacked, format.DeltaLengthByteArray:
		_, fits = skipDeltas(data, values)
	case format.DeltaByteArray:
		return prefixBytes(data, values)
	default:
		return 0, fmt.Errorf("the encoding %v is not supported", encoding)
	}
	if !fits {
		return 0, errPage
	}
	return 0, nil
}

// prefixBytes sums what the values of DELTA_BYTE_ARRAY take from their predecessors. The lengths of those prefixes come first, then those of the suffixes.
func prefixBytes(data []byte, values int64) (sum int64, err error) {
	suffixes, fits := skipDeltas(data, values)
	if _, alsoFits := skipDeltas(suffixes, values); !fits || !alsoFits {
		return 0, errPage
	}
	prefixes, err := parquet.DeltaBinaryPacked.DecodeInt32(nil, data)
	for _, n := range prefixes {
		sum += int64(max(n, 0))
	}
	return sum, err
}

// numbers is encoded data that is consumed from its start. What is missing is left to the library's errors.
type numbers []byte

func (b *numbers) skip(n int64) { *b = (*b)[min(n, int64(len(*b))):] }

// next reads a variable-length integer; a damaged or huge one is math.MaxInt32.
func (b *numbers) next() int64 {
	v, n := binary.Uvarint(*b)
	if n <= 0 {
		*b = nil
		return math.MaxInt32
	}
	b.skip(int64(n))
	return int64(min(v, math.MaxInt32))
}

// runsFit reports whether runs and packed groups of integers with a width in bits have no more values than their page.
func runsFit(data numbers, width int, values int64) bool {
	remaining := values + padding
	for len(data) > 0 && remaining >= 0 {
		switch head := data.next(); {
		case head>>1 == 0:
		case head&1 == 0:
			remaining -= head >> 1
			data.skip(int64(width+7) / 8)
		default:
			remaining -= head >> 1 * 8
			data.skip(head >> 1 * int64(width))
		}
	}
	return remaining >= 0
}

// skipDeltas passes over integers in DELTA_BINARY_PACKED, and says whether they are no more than the values of their page.
func skipDeltas(data numbers, values int64) (rest []byte, fits bool) {
	if len(data) == 0 {
		return nil, true
	}
	blockSize, miniBlocks, left := data.next(), data.next(), data.next()
	if left > values || miniBlocks == 0 || blockSize < miniBlocks {
		return nil, false
	}
	data.next() // the first value
	for left--; left > 0 && len(data) > 0; {
		data.next() // the least delta
		widths := data[:min(miniBlocks, int64(len(data)))]
		data.skip(miniBlocks)
		for i := 0; i < len(widths) && left > 0; i++ {
			data.skip(int64(widths[i]) * (blockSize / miniBlocks) / 8)
			left -= blockSize / miniBlocks
		}
	}
	return data, true
}
