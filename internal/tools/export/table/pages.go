package table

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"
	"github.com/pierrec/lz4/v4"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/base/compress"
)

const (
	// maxPageBytes bounds the current pages and dictionaries of all columns together, as they are decoded. An export's largest body fits.
	maxPageBytes = compress.MaxSize + 64<<20
	// valueBytes is what a value of a page counts besides its content.
	valueBytes = 16
)

var errPage = errors.New("a page does not have what its header says")

// checkedChunk is a column of a row group whose pages are checked before the library reads them.
type checkedChunk struct {
	parquet.ColumnChunk
	leaf  parquet.LeafColumn
	codec format.CompressionCodec
	rest  *io.SectionReader // the pages that are not checked yet

	reserved         *int64 // bytes of all columns
	dictionary, page int64  // this column's part of them
}

// Pages implements [parquet.ColumnChunk].
func (c *checkedChunk) Pages() parquet.Pages { return checkedPages{c.ColumnChunk.Pages(), c} }

type checkedPages struct {
	parquet.Pages
	chunk *checkedChunk
}

// ReadPage implements [parquet.PageReader]. The library reads dictionaries on its way to the next page of values.
func (p checkedPages) ReadPage() (parquet.Page, error) {
	for isDictionary := true; isDictionary; {
		if p.chunk.rest.Size() == 0 {
			return nil, io.EOF
		}
		var err error
		if isDictionary, err = p.chunk.checkPage(); err != nil {
			return nil, fmt.Errorf("column %s: %w", p.chunk.leaf.Path[0], err)
		}
	}
	return p.Pages.ReadPage()
}

// reserve counts n more bytes for a part of the column, and fails if the pages of one row exceed their memory limit.
func (c *checkedChunk) reserve(part *int64, n int64) error {
	*part, *c.reserved = *part+n, *c.reserved+n
	return bounded.Check(*c.reserved, maxPageBytes, "bytes in the pages of one row")
}

// page is what the kinds of headers have in common.
type page struct {
	values     int64
	encoding   format.Encoding
	levelBytes int // that precede the compressed data
	compressed bool
}

func pageOf(h *format.PageHeader) (page, error) {
	v1, v2, dictionary := &h.DataPageHeader, &h.DataPageHeaderV2, &h.DictionaryPageHeader
	switch {
	case h.Type == format.DictionaryPage && dictionary.Valid:
		return page{int64(dictionary.V.NumValues), dictionary.V.Encoding, 0, true}, nil
	case dictionary.Valid:
	case h.Type == format.DataPage && v1.Valid:
		return page{int64(v1.V.NumValues), v1.V.Encoding, 0, true}, nil
	case h.Type == format.DataPageV2 && v2.Valid && min(v2.V.RepetitionLevelsByteLength, v2.V.DefinitionLevelsByteLength) >= 0:
		levels := int(v2.V.RepetitionLevelsByteLength) + int(v2.V.DefinitionLevelsByteLength)
		return page{int64(v2.V.NumValues), v2.V.Encoding, levels, !v2.V.IsCompressed.Valid || v2.V.IsCompressed.V}, nil
	}
	return page{}, errPage
}

// checkPage proves that the next page decodes to no more than the limit.
func (c *checkedChunk) checkPage() (isDictionary bool, err error) {
	var h format.PageHeader
	start, err := readMetadata(c.rest, &h)
	if err != nil {
		return false, err
	}
	p, err := pageOf(&h)
	stored, size := int64(h.CompressedPageSize), int64(h.UncompressedPageSize)
	if err != nil || p.values < 0 || min(stored, size) < int64(p.levelBytes) || start+stored > c.rest.Size() {
		return false, errPage
	}
	part := &c.dictionary
	if isDictionary = h.Type == format.DictionaryPage; !isDictionary {
		part, c.page, *c.reserved = &c.page, 0, *c.reserved-c.page
	}
	if err := c.reserve(part, max(stored, size)+valueBytes*p.values); err != nil {
		return false, err
	}
	data := make([]byte, stored)
	if _, err := io.ReadFull(io.NewSectionReader(c.rest, start, stored), data); err != nil {
		return false, err
	}
	outer, at, length := c.rest.Outer()
	c.rest = io.NewSectionReader(outer, at+start+stored, length-start-stored)
	levels, data := data[:p.levelBytes], data[p.levelBytes:]
	if p.compressed && c.codec != format.Uncompressed && len(data) > 0 {
		if data, err = decompress(c.codec, data, int(size)-p.levelBytes); err != nil {
			return false, err
		}
	}
	if data, err = checkLevels(&h, c.leaf, levels, data, p.values); err != nil {
		return false, err
	}
	repeated, err := checkValues(p.encoding, data, p.values)
	if err != nil {
		return false, err
	}
	return isDictionary, c.reserve(part, repeated)
}

var zstdDecoder = sync.OnceValue(func() *zstd.Decoder {
	d, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true)) // only bad options fail
	return d
})

// decompress stops at the size that a page's header gives, which the library's codecs do not.
func decompress(codec format.CompressionCodec, packed []byte, size int) (plain []byte, err error) {
	var stream io.Reader
	switch codec {
	case format.Snappy:
		if n, _ := snappy.DecodedLen(packed); n > size { // Decode reports a bad length
			return nil, errPage
		}
		return snappy.Decode(nil, packed)
	case format.Zstd:
		return zstdDecoder().DecodeAll(packed, make([]byte, 0, size))
	case format.Lz4Raw:
		plain = make([]byte, size)
		n, err := lz4.UncompressBlock(packed, plain)
		return plain[:n], err
	case format.Gzip:
		stream, err = gzip.NewReader(bytes.NewReader(packed))
	case format.Brotli:
		stream = brotli.NewReader(bytes.NewReader(packed))
	default:
		err = fmt.Errorf("the compression %v is not supported", codec)
	}
	if err != nil {
		return nil, err
	}
	buffer := bytes.NewBuffer(make([]byte, 0, size+1+bytes.MinRead))
	_, err = buffer.ReadFrom(io.LimitReader(stream, int64(size)+1))
	if buffer.Len() > size {
		err = errPage
	}
	return buffer.Bytes(), err
}
