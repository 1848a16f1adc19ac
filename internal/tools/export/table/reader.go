package table

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go"
)

// Message is what a replay needs of a row.
type Message struct {
	Shard       string
	Queue, Flag int32
	ID, Tag     string
	Keys        []string
	Properties  [][2]string
	Body        []byte // nil: it was lost before the export
}

// Reader reads one file, for one goroutine. Only the column body has to be there.
type Reader struct {
	file   *parquet.File
	roles  []int // for each of the file's leaf columns, the one of row, or -1
	groups []parquet.RowGroup
	rows   parquet.Rows // of the current group
	row    [1]parquet.Row
	read   int64
}

// NewReader reads the footer of a file.
func NewReader(content []byte) (r *Reader, err error) {
	defer recoverDamage(&err)
	r = new(Reader)
	if r.file, err = parquet.OpenFile(bytes.NewReader(content), int64(len(content)), parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true)); err != nil {
		return nil, fmt.Errorf("the file is damaged, or is no Parquet file: %w", err)
	}
	if strings.HasPrefix(r.file.Metadata().CreatedBy, application+" ") && !hasOwnColumns(r.file.Schema()) {
		return nil, errors.New("the file is damaged: its columns are not those of an export")
	}
	r.groups = r.file.RowGroups()
	for _, path := range r.file.Schema().Columns() {
		role, kinds := r.roleOf(path[0])
		if leaf, _ := r.file.Schema().Lookup(path...); role >= 0 && !slices.Contains(kinds, leaf.Node.Type().Kind()) {
			return nil, fmt.Errorf("the column %s has the type %v, but needs %v", path[0], leaf.Node.Type(), kinds[0])
		}
		r.roles = append(r.roles, role)
	}
	switch {
	case !slices.Contains(r.roles, columnBody):
		return nil, errors.New("the file has no column body")
	case slices.Contains(r.roles, columnName) != slices.Contains(r.roles, columnValue):
		return nil, errors.New("the column properties has to be a map")
	}
	return r, nil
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
		if role == columnName && slices.Contains(r.roles, columnName) {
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

// Rows is the number of rows in the file.
func (r *Reader) Rows() int64 { return r.file.NumRows() }

// Next returns the next row, and [io.EOF] after the last.
func (r *Reader) Next() (m Message, err error) {
	defer recoverDamage(&err)
	for r.rows != nil || len(r.groups) > 0 {
		if r.rows == nil {
			r.rows, r.groups = r.groups[0].Rows(), r.groups[1:]
		}
		n, err := r.rows.ReadRows(r.row[:])
		if err != nil && err != io.EOF { //nolint:errorlint // a wrapped one is of a truncated page
			return m, fmt.Errorf("the file is damaged: %v", err) //nolint:errorlint // the caller must not take it for the end
		}
		if n == 1 {
			r.read++
			return r.decode(r.row[0])
		}
		_ = r.rows.Close() // it only releases buffers
		r.rows = nil
	}
	if r.read != r.Rows() {
		return m, fmt.Errorf("the file is damaged: it has %d of its %d rows", r.read, r.Rows())
	}
	return m, io.EOF
}

func (r *Reader) decode(row parquet.Row) (m Message, err error) {
	var names []parquet.Value
	found := make([]bool, len(r.roles))
	for _, v := range row {
		role := r.roles[v.Column()]
		found[v.Column()] = true
		switch {
		case role == columnName:
			names = append(names, v)
		case role == columnValue:
			if name := names[0].ByteArray(); len(name) > 0 && len(v.ByteArray()) > 0 && isContent(name) {
				m.Properties = append(m.Properties, [2]string{string(name), string(v.ByteArray())})
			}
			names = names[1:]
		case !v.IsNull():
			m.set(role, v)
		}
	}
	if slices.Contains(found, false) {
		return m, errors.New("the file is damaged: a column ends early")
	}
	return m, nil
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
