package table

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"

	"github.com/metaqio/metaq/internal/base/bounded"
)

// Limits of a file's footer, and of the header of a page.
const (
	maxMetadataBytes = 64 << 20
	maxMetadataItems = 1 << 19 // in lists; each column of a row group has about eight
	maxMetadataDepth = 16
	maxFields        = 4096 // of the schema: columns, and the levels of lists and maps
)

// checkFooter refuses a footer that would take too much memory.
func checkFooter(file io.ReaderAt, size int64) error {
	var tail [8]byte // the footer's length, and the magic number
	if _, err := file.ReadAt(tail[:], max(size-8, 0)); err != nil {
		return err
	}
	length := int64(binary.LittleEndian.Uint32(tail[:]))
	if string(tail[4:]) != "PAR1" || length > size-8 {
		return errors.New("it does not end with a plain footer")
	}
	if err := bounded.Check(length, maxMetadataBytes, "bytes in its footer"); err != nil {
		return err
	}
	var footer format.FileMetaData
	if _, err := readMetadata(io.NewSectionReader(file, size-8-length, length), &footer); err != nil {
		return err
	}
	fields := len(footer.Schema)
	switch {
	case fields > maxFields:
		return &bounded.Error{Limit: maxFields, Unit: "fields in its schema"}
	case fields*len(footer.RowGroups) > 4*maxMetadataItems,
		slices.ContainsFunc(footer.Schema, func(e format.SchemaElement) bool { return int(e.NumChildren.V) >= fields }):
		return errors.New("its schema has columns that are missing")
	}
	return nil
}

// readMetadata decodes the Thrift structure at the start of a section, and returns its length.
func readMetadata(section *io.SectionReader, into any) (int64, error) {
	rest := &io.LimitedReader{R: section, N: maxMetadataBytes}
	w := thriftWalker{Reader: bufio.NewReaderSize(rest, 512)}
	if err := w.value(thrift.STRUCT, 0); err != nil {
		if rest.N == 0 {
			err = &bounded.Error{Limit: maxMetadataBytes, Unit: "bytes in a header"}
		}
		return 0, err
	}
	encoded := make([]byte, maxMetadataBytes-rest.N-int64(w.Buffered()))
	if _, err := section.ReadAt(encoded, 0); err != nil {
		return 0, err
	}
	return int64(len(encoded)), thrift.Unmarshal(new(thrift.CompactProtocol), encoded, into)
}

// thriftWalker passes over values in Thrift's compact protocol. It proves that all items and bytes are there which they announce.
type thriftWalker struct {
	*bufio.Reader
	items int64
}

func (w *thriftWalker) value(kind thrift.Type, depth int) error {
	var n uint64
	var err error
	switch kind {
	case thrift.TRUE, thrift.FALSE, thrift.I8:
		_, err = w.Discard(1)
	case thrift.I16, thrift.I32, thrift.I64:
		_, err = binary.ReadUvarint(w)
	case thrift.DOUBLE:
		_, err = w.Discard(8)
	case thrift.BINARY:
		if n, err = binary.ReadUvarint(w); err == nil {
			_, err = w.Discard(int(min(n, maxMetadataBytes)))
		}
	case thrift.LIST, thrift.STRUCT:
		if err := bounded.Check(depth, maxMetadataDepth, "levels in its metadata"); err != nil {
			return err
		}
		if kind == thrift.LIST {
			return w.list(depth + 1)
		}
		return w.fields(depth + 1)
	default:
		err = fmt.Errorf("its metadata has a value of type %d", kind)
	}
	return err
}

func (w *thriftWalker) fields(depth int) error {
	for {
		head, err := w.ReadByte()
		if err != nil || head == 0 {
			return err
		}
		if head>>4 == 0 { // the field's number follows
			_, err = binary.ReadUvarint(w)
		}
		if kind := thrift.Type(head & 15); err == nil && kind != thrift.TRUE && kind != thrift.FALSE { // the type is a boolean's value
			err = w.value(kind, depth)
		}
		if err != nil {
			return err
		}
	}
}

func (w *thriftWalker) list(depth int) error {
	head, err := w.ReadByte()
	n := uint64(head >> 4)
	if n == 15 {
		n, err = binary.ReadUvarint(w)
	}
	w.items += int64(min(n, maxMetadataItems+1))
	if err == nil {
		err = bounded.Check(w.items, maxMetadataItems, "items in its metadata")
	}
	for ; err == nil && n > 0; n-- {
		err = w.value(thrift.Type(head&15), depth)
	}
	return err
}
