package table

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/testing/testenv"
)

func encode(t *testing.T, v any) []byte {
	b, err := thrift.Marshal(new(thrift.CompactProtocol), v)
	require.NoError(t, err)
	return b
}

func withFooter(pages, footer []byte) []byte {
	return append(binary.LittleEndian.AppendUint32(slices.Concat([]byte("PAR1"), pages, footer), uint32(len(footer))), "PAR1"...)
}

// onePage is a file whose optional column body has one page, which says that it has so many values and bytes.
func onePage(t *testing.T, codec format.CompressionCodec, encoding format.Encoding, values, size int32, data []byte) []byte {
	pages := append(encode(t, &format.PageHeader{
		Type: format.DataPage, UncompressedPageSize: size, CompressedPageSize: int32(len(data)),
		DataPageHeader: thrift.New(format.DataPageHeader{NumValues: values, Encoding: encoding, DefinitionLevelEncoding: format.RLE, RepetitionLevelEncoding: format.RLE}),
	}), data...)
	return withFooter(pages, encode(t, &format.FileMetaData{
		NumRows: int64(values),
		Schema: []format.SchemaElement{
			{Name: "row", NumChildren: thrift.New(int32(1))}, {Name: "body", Type: thrift.New(format.ByteArray), RepetitionType: thrift.New(format.Optional)},
		},
		RowGroups: []format.RowGroup{{NumRows: int64(values), Columns: []format.ColumnChunk{{MetaData: format.ColumnMetaData{
			Type: format.ByteArray, Codec: codec, NumValues: int64(values), DataPageOffset: 4, TotalCompressedSize: int64(len(pages)),
		}}}}},
	}))
}

func varints(numbers ...uint64) (b []byte) {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// defined is the content of a page with a run of so many values that are not null.
func defined(count uint64, values []byte) []byte {
	run := varints(count<<1, 1)
	return slices.Concat(binary.LittleEndian.AppendUint32(nil, uint32(len(run))), run, values)
}

func written[T any](t *testing.T, rows []T, options ...parquet.WriterOption) []byte {
	var file bytes.Buffer
	require.NoError(t, parquet.Write(&file, rows, options...))
	return file.Bytes()
}

func requireCheapRefusal(t *testing.T, file []byte, want string) {
	t.Helper()
	var err error
	require.Less(t, testenv.Allocated(func() { _, err = readAll(file) }), int64(16<<20), want)
	require.ErrorContains(t, err, want)
}

func TestAFooterIsCheckedBeforeItIsDecoded(t *testing.T) {
	requireCheapRefusal(t, withFooter(nil, append([]byte{0x29, 0xfc}, varints(math.MaxInt32)...)), "more than 524288 items in its metadata")
	requireCheapRefusal(t, withFooter(nil, bytes.Repeat([]byte{0x1c}, 1<<20)), "more than 16 levels in its metadata")
	requireCheapRefusal(t, withFooter(nil, append([]byte{0x68}, varints(math.MaxInt32)...)), "damaged")
	nested := slices.Repeat([]format.SchemaElement{{Name: "a", NumChildren: thrift.New(int32(1))}}, maxFields+1)
	requireCheapRefusal(t, withFooter(nil, encode(t, &format.FileMetaData{Schema: nested})), "more than 4096 fields in its schema")
	wide := []format.SchemaElement{{Name: "a", NumChildren: thrift.New(int32(math.MaxInt32))}}
	requireCheapRefusal(t, withFooter(nil, encode(t, &format.FileMetaData{Schema: wide})), "columns that are missing")
}

func TestAPageIsCheckedBeforeItIsDecoded(t *testing.T) {
	plain := func(encoding format.Encoding, values int32, data []byte) []byte {
		return onePage(t, format.Uncompressed, encoding, values, int32(len(data)), data)
	}
	x := []byte("\x01\x00\x00\x00x")
	got, err := readAll(plain(format.Plain, 1, defined(1, x)))
	require.NoError(t, err)
	require.Equal(t, []Message{{Body: []byte("x")}}, got)

	const tooLarge = "too large to be read: column body: it has more than 335544320 bytes in the pages of one row"
	requireCheapRefusal(t, plain(format.Plain, math.MaxInt32, defined(math.MaxInt32, x)), tooLarge)
	requireCheapRefusal(t, onePage(t, format.Zstd, format.Plain, 1, math.MaxInt32, x), tooLarge)
	prefixes, err := parquet.DeltaBinaryPacked.EncodeInt32(nil, slices.Repeat([]int32{1 << 20}, 1000))
	require.NoError(t, err)
	requireCheapRefusal(t, plain(format.DeltaByteArray, 1000, defined(1000, slices.Concat(prefixes, prefixes))), tooLarge)

	endless := varints(128, 4, 1<<30, 0)
	requireCheapRefusal(t, plain(format.Plain, 1, defined(1<<29, x)), errPage.Error())
	requireCheapRefusal(t, plain(format.RLEDictionary, 1, defined(1, varints(0, 1<<30))), errPage.Error())
	requireCheapRefusal(t, plain(format.DeltaLengthByteArray, 1, defined(1, endless)), errPage.Error())
	requireCheapRefusal(t, plain(format.DeltaByteArray, 1, defined(1, append(varints(128, 4, 1, 0), endless...))), errPage.Error())
}

var allCodecs = []format.CompressionCodec{format.Snappy, format.Gzip, format.Brotli, format.Zstd, format.Lz4Raw}

func TestAPageIsDecompressedOnlyToItsSize(t *testing.T) {
	page := defined(1, append(binary.LittleEndian.AppendUint32(nil, 1<<20), make([]byte, 1<<20)...))
	for _, codec := range allCodecs {
		packed, err := parquet.LookupCompressionCodec(codec).Encode(nil, page)
		require.NoError(t, err)
		_, err = readAll(onePage(t, codec, format.Plain, 1, int32(len(page)), packed))
		require.NoError(t, err, codec.String())
		requireCheapRefusal(t, onePage(t, codec, format.Plain, 1, 100, packed), "damaged: column body")
		requireCheapRefusal(t, onePage(t, codec, format.Plain, 1, 100, bytes.Repeat([]byte{0xff}, 50)), "damaged: column body")
	}
}

func TestARowIsBoundedAndUnusedColumnsAreNotRead(t *testing.T) {
	type unused struct {
		Body  string `parquet:"body"`
		Other []bool `parquet:"other,list"`
	}
	got, err := readAll(written(t, []unused{{"x", make([]bool, maxRowValues+1)}}))
	require.NoError(t, err)
	require.Equal(t, []Message{{Body: []byte("x")}}, got)
	type keyed struct {
		Body string   `parquet:"body"`
		Keys []string `parquet:"keys,list"`
	}
	requireCheapRefusal(t, written(t, []keyed{{"x", make([]string, maxRowValues)}}), "more than 65536 values in a row")
	repeated := written(t, []keyed{{"x", slices.Repeat([]string{strings.Repeat("k", 1<<16)}, 512)}}, parquet.DefaultEncodingFor(parquet.ByteArray, &parquet.RLEDictionary))
	requireCheapRefusal(t, repeated, "more than 8388608 bytes in a row besides the body")
}

func TestEachEncodingOfOtherProgramsPassesTheChecks(t *testing.T) {
	type other struct {
		Body *string  `parquet:"body,optional"`
		Keys []string `parquet:"keys,list"`
		Flag int32    `parquet:"flag,delta"`
	}
	var rows []other
	var want []Message
	for i := range 700 {
		rows, want = append(rows, other{Flag: int32(i * i)}), append(want, Message{Flag: int32(i * i)})
		body := fmt.Sprint("order ", i*i)
		if i%5 > 0 {
			keys := strings.Fields(strings.Repeat(body+" ", i%5))
			rows[i].Body, rows[i].Keys, want[i].Body, want[i].Keys = &body, keys, []byte(body), keys
		}
	}
	for i, e := range []encoding.Encoding{&parquet.Plain, &parquet.RLEDictionary, &parquet.DeltaLengthByteArray, &parquet.DeltaByteArray} {
		for version := 1; version <= 2; version++ {
			got, err := readAll(written(t, rows, parquet.DefaultEncodingFor(parquet.ByteArray, e), parquet.DataPageVersion(version), parquet.PageBufferSize(2000),
				parquet.MaxRowsPerRowGroup(400), parquet.Compression(parquet.LookupCompressionCodec(allCodecs[(i+version)%len(allCodecs)]))))
			require.NoError(t, err, "%v, version %d", e, version)
			require.Equal(t, want, got, "%v, version %d", e, version)
		}
	}
}
