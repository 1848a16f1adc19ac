package table

import (
	"bytes"
	"io"
	"slices"
	"unicode/utf8"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/compress/zstd"

	"github.com/metaqio/metaq/message"
)

const (
	// groupBytes is the uncompressed size of a row group, which stays in memory until it is complete.
	groupBytes = 16 << 20
	// pendingBytes bounds the rows that wait for Flush.
	pendingBytes = 256 << 10
	// fixedBytes is the size of the numbers of a row.
	fixedBytes = 32
	// lastMillisecond ends the year 9999. Readers fail on later times, which a producer may claim.
	lastMillisecond = 253402300799999
)

// Compressions are the names that NewWriter takes.
var Compressions = []string{"snappy", "zstd", "none"}

var codecs = map[string]compress.Codec{"snappy": &parquet.Snappy, "zstd": &zstd.Codec{Level: zstd.SpeedFastest}, "none": &parquet.Uncompressed}

// Writer writes one Parquet file, and is not safe for concurrent use.
type Writer struct {
	file  *parquet.GenericWriter[row]
	shard []byte

	pending    [columns][]parquet.Value
	properties []property
	size       int64 // uncompressed bytes of all rows
	flushed    int64 // size without the pending rows
	grouped    int64 // size at the start of the current row group
}

type property struct{ name, value []byte }

// NewWriter begins a file with the messages of a shard.
func NewWriter(w io.Writer, shard, compression string) *Writer {
	return &Writer{shard: []byte(shard), file: parquet.NewGenericWriter[row](w, schema,
		parquet.Compression(codecs[compression]), parquet.WriteBufferSize(256<<10), parquet.CreatedBy(application, "1.0.0", "parquet-go"),
		parquet.DataPageVersion(1), parquet.DefaultEncodingFor(parquet.ByteArray, &parquet.Plain), // for old readers
		parquet.DataPageStatistics(false), parquet.SkipPageBounds("body"), parquet.SkipPageBounds("properties", "key_value", "value"), // bounds are whole values
	)}
}

// Size returns the uncompressed size of the rows so far.
func (w *Writer) Size() int64 { return w.size }

// Add adds a record with the body that its producer sent; nil stands for a lost one. The bytes of both must not change until Flush.
func (w *Writer) Add(r *message.Record, body []byte) error {
	var id, tag, keys []byte
	w.properties = w.properties[:0]
	for name, value := range message.Properties(validText(r.Properties)) {
		switch string(name) {
		case message.PropertyUniqueKey:
			id = value
		case message.PropertyTags:
			tag = value
		case message.PropertyKeys:
			keys = value
		default:
			if isContent(name) {
				w.properties = append(w.properties, property{name, value})
			}
		}
	}
	w.add(columnShard, 0, 0, parquet.ByteArrayValue(w.shard))
	w.add(columnQueue, 0, 0, parquet.Int32Value(r.QueueID))
	w.add(columnOffset, 0, 0, parquet.Int64Value(int64(r.QueueOffset)))
	w.addOptional(columnID, id)
	w.add(columnBorn, 0, 0, microseconds(r.BornTime))
	w.add(columnStored, 0, 0, microseconds(r.StoreTime))
	w.addOptional(columnTag, tag)
	w.addKeys(keys)
	w.addProperties()
	w.add(columnFlag, 0, 0, parquet.Int32Value(r.Flag))
	w.addOptional(columnBody, body)
	if w.size += fixedBytes; w.size-w.flushed >= pendingBytes {
		return w.Flush()
	}
	return nil
}

// validText replaces bytes that are not UTF-8, because one such string makes DuckDB refuse the file.
func validText(b []byte) []byte {
	if utf8.Valid(b) {
		return b
	}
	return bytes.ToValidUTF8(b, []byte(string(utf8.RuneError)))
}

func microseconds(ms int64) parquet.Value {
	return parquet.Int64Value(min(max(ms, 0), lastMillisecond) * 1000)
}

func (w *Writer) add(column, repetition, definition int, v parquet.Value) {
	w.pending[column] = append(w.pending[column], v.Level(repetition, definition, column))
}

func (w *Writer) addBytes(column, repetition int, b []byte) {
	w.add(column, repetition, 1, parquet.ByteArrayValue(b))
	w.size += int64(len(b))
}

func (w *Writer) addOptional(column int, b []byte) {
	if b == nil {
		w.add(column, 0, 0, parquet.Value{})
	} else {
		w.addBytes(column, 0, b)
	}
}

func (w *Writer) addKeys(keys []byte) {
	repetition := 0
	for len(keys) > 0 {
		var key []byte
		if key, keys, _ = bytes.Cut(keys, []byte{' '}); len(key) > 0 {
			w.addBytes(columnKeys, repetition, key)
			repetition = 1
		}
	}
	if repetition == 0 {
		w.addOptional(columnKeys, nil)
	}
}

// addProperties keeps the last value of a repeated name, as clients do. Readers refuse a map with equal keys.
func (w *Writer) addProperties() {
	if len(w.properties) == 0 {
		w.addOptional(columnName, nil)
		w.addOptional(columnValue, nil)
		return
	}
	slices.SortStableFunc(w.properties, func(a, b property) int { return bytes.Compare(a.name, b.name) })
	repetition := 0
	for i, p := range w.properties {
		if i+1 == len(w.properties) || !bytes.Equal(p.name, w.properties[i+1].name) {
			w.addBytes(columnName, repetition, p.name)
			w.addBytes(columnValue, repetition, p.value)
			repetition = 1
		}
	}
}

// Flush copies the added rows.
func (w *Writer) Flush() error {
	for i, column := range w.file.ColumnWriters() {
		if _, err := column.WriteRowValues(w.pending[i]); err != nil {
			return err
		}
		clear(w.pending[i]) // the values would keep their records in memory
		w.pending[i] = w.pending[i][:0]
	}
	w.flushed = w.size
	if w.size-w.grouped < groupBytes {
		return nil
	}
	w.grouped = w.size
	return w.file.Flush()
}

// Close writes the rest of the file.
func (w *Writer) Close() error {
	if err := w.Flush(); err != nil {
		return err
	}
	return w.file.Close()
}
