package table

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/base/compress"
)

// Message is the columns of a row that a replay needs.
type Message struct {
	Shard       string
	Queue, Flag int32
	ID, Tag     string
	Keys        []string
	Properties  [][2]string
	Body        []byte // nil: it was lost before the export
}

// Limits of a row. By default, a message has at most 4 MiB of properties.
const (
	maxRowValues = 1 << 16
	maxRowText   = 8 << 20 // bytes besides the body
)

// Reader reads one Parquet file, and is not safe for concurrent use. Only the column "body" is required.
type Reader struct {
	content io.ReaderAt
	file    *parquet.File
	columns []*column // those that a replay uses
	groups  int       // row groups that are begun
	read    int64     // rows
}

// column reads the values of a leaf column in the current row group.
type column struct {
	role    int // the column of row that it stands for
	leaf    parquet.LeafColumn
	values  parquet.ColumnChunkValueReader // nil between row groups
	buffer  [64]parquet.Value
	pending []parquet.Value
}

// NewReader reads the footer of a file.
func NewReader(content io.ReaderAt, size int64) (r *Reader, err error) {
	defer recoverDamage(&err)
	r = &Reader{content: content}
	if err = checkFooter(content, size); err == nil {
		r.file, err = parquet.OpenFile(content, size, parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true))
	}
	if err != nil {
		return nil, explain("the file is damaged, or is no Parquet file", err)
	}
	if strings.HasPrefix(r.file.Metadata().CreatedBy, application+" ") && !hasOwnColumns(r.file.Schema()) {
		return nil, errors.New("the file is damaged: its columns are not those of an export")
	}
	for _, path := range r.file.Schema().Columns() {
		role, kinds := r.roleOf(path[0])
		if role < 0 {
			continue
		}
		leaf, _ := r.file.Schema().Lookup(path...)
		if !slices.Contains(kinds, leaf.Node.Type().Kind()) {
			return nil, fmt.Errorf("the column %s has the type %v, but needs %v", path[0], leaf.Node.Type(), kinds[0])
		}
		leaf.Path = path // that of Lookup has only the last name
		r.columns = append(r.columns, &column{role: role, leaf: leaf})
	}
	switch {
	case !r.has(columnBody):
		return nil, errors.New("the file has no column body")
	case r.has(columnName) != r.has(columnValue):
		return nil, errors.New("the column properties has to be a map")
	}
	return r, nil
}

func (r *Reader) has(role int) bool {
	return slices.ContainsFunc(r.columns, func(c *column) bool { return c.role == role })
}

// explain tells an excess from damage.
func explain(damage string, err error) error {
	if _, large := errors.AsType[*bounded.Error](err); large {
		return fmt.Errorf("the file is too large to be read: %w", err)
	}
	return fmt.Errorf("%s: %v", damage, err) //nolint:errorlint // the caller must not take an io.EOF in it for the end
}

// hasOwnColumns finds damage in the schema, for which Parquet has no checksum.
func hasOwnColumns(s *parquet.Schema) bool {
	return slices.EqualFunc(s.Columns(), schema.Columns(), func(a, b []string) bool {
		has, _ := s.Lookup(a...)
		want, _ := schema.Lookup(b...)
		return slices.Equal(a, b) && has.MaxDefinitionLevel == want.MaxDefinitionLevel && has.MaxRepetitionLevel == want.MaxRepetitionLevel
	})
}

// roleOf finds a leaf by its top-level name, because writers name the inner levels of lists and maps differently.
func (r *Reader) roleOf(name string) (role int, kinds []parquet.Kind) {
	text := map[string]int{"shard": columnShard, "id": columnID, "tag": columnTag, "keys": columnKeys, "properties": columnName, "body": columnBody}
	if role, ok := text[name]; ok {
		if role == columnName && r.has(columnName) {
			role = columnValue
		}
		return role, []parquet.Kind{parquet.ByteArray}
	}
	if role, ok := map[string]int{"queue_id": columnQueue, "flag": columnFlag}[name]; ok {
		return role, []parquet.Kind{parquet.Int32, parquet.Int64}
	}
	return -1, nil
}

// recoverDamage makes an error of the library's panic over a damaged file.
func recoverDamage(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("the file is damaged: %v", cause)
	}
}

// Rows returns the number of rows in the file.
func (r *Reader) Rows() int64 { return r.file.NumRows() }

// Next returns the next row, and [io.EOF] after the last.
func (r *Reader) Next() (m Message, err error) {
	defer recoverDamage(&err)
	for r.columns[0].values != nil || r.groups < len(r.file.RowGroups()) {
		if r.columns[0].values == nil {
			r.beginGroup()
		}
		m, found, err := r.readRow()
		if err != nil {
			return Message{}, explain("the file is damaged", err)
		}
		if found {
			if r.read++; r.read > r.Rows() {
				return Message{}, fmt.Errorf("the file is damaged: it has more than its %d rows", r.Rows())
			}
			return m, nil
		}
		for _, c := range r.columns {
			_ = c.values.Close() // it only releases buffers
			c.values = nil
		}
	}
	if r.read != r.Rows() {
		return m, fmt.Errorf("the file is damaged: it has %d of its %d rows", r.read, r.Rows())
	}
	return m, io.EOF
}

func (r *Reader) beginGroup() {
	chunks, reserved := r.file.RowGroups()[r.groups].ColumnChunks(), new(int64)
	for _, c := range r.columns {
		about := &r.file.Metadata().RowGroups[r.groups].Columns[c.leaf.ColumnIndex].MetaData
		c.values = parquet.NewColumnChunkValueReader(&checkedChunk{
			ColumnChunk: chunks[c.leaf.ColumnIndex], leaf: c.leaf, reserved: reserved,
			codec: r.file.Metadata().RowGroups[0].Columns[c.leaf.ColumnIndex].MetaData.Codec, // the library takes it for all row groups
			rest:  io.NewSectionReader(r.content, cmp.Or(about.DictionaryPageOffset, about.DataPageOffset), about.TotalCompressedSize),
		})
	}
	r.groups++
}

// partialRow is a row whose columns are being read.
type partialRow struct {
	Message
	names              []string // of the properties whose values are still to come
	values, text, body int
}

// readRow reads the next row of the current row group, if it has one.
func (r *Reader) readRow() (m Message, found bool, err error) {
	var row partialRow
	for i, c := range r.columns {
		before := row.values
		if err := c.readInto(&row); err != nil {
			return m, false, err
		}
		if i > 0 && found != (row.values > before) {
			return m, false, errors.New("a column ends early")
		}
		found = row.values > before
	}
	return row.Message, found, nil
}

// readInto adds the column's values of one row.
func (c *column) readInto(row *partialRow) error {
	for first := true; ; first = false {
		if len(c.pending) == 0 {
			n, err := c.values.ReadValues(c.buffer[:])
			if n == 0 && err == io.EOF { //nolint:errorlint // a wrapped one is of a truncated page
				return nil
			}
			if n == 0 {
				return err
			}
			c.pending = c.buffer[:n]
		}
		if !first && c.pending[0].RepetitionLevel() == 0 {
			return nil
		}
		if err := row.add(c.role, c.pending[0]); err != nil {
			return err
		}
		c.pending = c.pending[1:]
		if c.leaf.MaxRepetitionLevel == 0 {
			return nil
		}
	}
}

func (row *partialRow) add(role int, v parquet.Value) error {
	var content []byte
	if v.Kind() == parquet.ByteArray {
		content = v.ByteArray()
	}
	row.values++
	if role == columnBody {
		row.body += len(content)
	} else {
		row.text += len(content)
	}
	if err := cmp.Or(bounded.Check(row.values, maxRowValues, "values in a row"), bounded.Check(row.text, maxRowText, "bytes in a row besides the body"),
		bounded.Check(row.body, compress.MaxSize, "bytes in a body")); err != nil {
		return err
	}
	switch {
	case role == columnName:
		row.names = append(row.names, string(content))
	case role == columnValue:
		if len(row.names) == 0 {
			return errors.New("a property has no name")
		}
		if name := row.names[0]; name != "" && len(content) > 0 && isContent([]byte(name)) {
			row.Properties = append(row.Properties, [2]string{name, string(content)})
		}
		row.names = row.names[1:]
	case !v.IsNull():
		row.set(role, v)
	}
	return nil
}

func (m *Message) set(role int, v parquet.Value) {
	switch role {
	case columnShard:
		m.Shard = string(v.ByteArray())
	case columnQueue:
		m.Queue = v.Int32()
	case columnFlag:
		m.Flag = v.Int32()
	case columnID:
		m.ID = string(v.ByteArray())
	case columnTag:
		m.Tag = string(v.ByteArray())
	case columnKeys:
		m.Keys = append(m.Keys, string(v.ByteArray()))
	case columnBody:
		m.Body = append([]byte{}, v.ByteArray()...)
	}
}
