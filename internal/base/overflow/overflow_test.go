package overflow

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

func isKeys(name []byte) bool { return string(name) == message.PropertyKeys }

func propertiesOf(pairs ...string) (all []byte) {
	for pair := range slices.Chunk(pairs, 2) {
		all = message.AppendProperty(all, pair[0], pair[1])
	}
	return all
}

func TestSplitKeepsTheSmallestAndNamesTheRest(t *testing.T) {
	var many []string
	for i := range 9000 {
		many = append(many, fmt.Sprint("n", i), "v")
	}
	large := strings.Repeat("x", 40_000)
	for _, c := range []struct {
		properties []byte
		omitted    string
	}{
		{propertiesOf("a", "1", "trace", large, "b", "2"), "^trace$"},
		{propertiesOf("first", large, "a", "1", "last", large), "^first,last$"},
		{propertiesOf("KEYS", large[:20_000], "a", "1", "b", large[:15_000]), "^b$"},
		{propertiesOf(Property, "earlier", "a", "1", "b", large), "^METAQ_OMITTED,b$"},
		{propertiesOf("a", "1", large, "v"), `^\+1$`},
		{propertiesOf(append([]string{"a", "1"}, many...)...), `^n\d+,.*,\+\d+$`},
	} {
		body, kept := Split([]byte("body"), c.properties, isKeys)
		require.LessOrEqual(t, len(kept), message.MaxProperties-headroom+32)
		names, _ := message.Property(kept, Property)
		require.Regexp(t, c.omitted, string(names))
		_, small := message.Property(kept, "a")
		require.True(t, small)

		added := propertiesOf("RETRY_TOPIC", "T")
		body, all := Join(body, append(kept, added...))
		require.Equal(t, "body", string(body))
		require.True(t, bytes.Equal(append(c.properties, added...), all))
	}
}

func TestStripChangesOnlyIntactRecordsWithAPrefix(t *testing.T) {
	record := func(body, properties []byte) []byte {
		return message.AppendRecord(nil, &message.Record{Topic: []byte("T"), Body: body, Properties: properties, QueueOffset: 7})
	}
	body, kept := Split([]byte("body"), propertiesOf("p", strings.Repeat("x", 40_000)), isKeys)
	prefixed, stripped, unmarked, damaged := record(body, kept), record([]byte("body"), kept), record(body, nil), record(body, kept)
	damaged[1000]++
	in := slices.Concat([]byte("head"), stripped, prefixed, unmarked, damaged, prefixed, stripped)
	before := bytes.Clone(in)
	require.True(t, bytes.Equal(slices.Concat([]byte("head"), stripped, stripped, unmarked, damaged, stripped, stripped), Strip(in, 4)))
	require.True(t, bytes.Equal(before, in))
	require.Zero(t, testing.AllocsPerRun(10, func() { Strip(unmarked, 0) }))

	var r message.Record
	_, err := r.Parse(prefixed)
	require.NoError(t, err)
	require.NoError(t, Whole(&r).CheckBody())
	_, err = r.Parse(damaged)
	require.NoError(t, err)
	require.Error(t, Whole(&r).CheckBody())
}

func FuzzJoin(f *testing.F) {
	f.Add([]byte("\x01a\x01b\x02\x05c"), []byte("d\x01e\x02"))
	f.Fuzz(func(t *testing.T, moved, properties []byte) {
		stored := slices.Concat([]byte(magic+"\x00\x00\x80\x00"), moved, make([]byte, MinBytes))
		body, _ := Join(stored, message.AppendProperty(bytes.Clone(properties), Property, "a"))
		require.Len(t, body, len(stored)-MinBytes)

		want := appendProperty(nil, []byte("large"), bytes.Repeat([]byte("x"), 40_000))
		for name, value := range message.Properties(properties) {
			want = appendProperty(want, name, value)
		}
		body, all := Join(Split(moved, want, isKeys))
		require.True(t, bytes.Equal(moved, body) && bytes.Equal(want, all))
	})
}
