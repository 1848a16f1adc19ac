package archive

import (
	"bytes"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
)

func someFrames() (frames []byte) {
	first := commitlog.Frame{Header: commitlog.Header{Kind: commitlog.KindEmpty, Term: 1, Index: 1, Size: commitlog.HeaderSize}}
	second := first
	second.Index, second.Position = 2, commitlog.HeaderSize
	return second.Append(first.Append(nil))
}

func FuzzFrames(f *testing.F) {
	f.Add(someFrames())
	f.Add(someFrames()[:100])
	f.Fuzz(func(t *testing.T, frames []byte) {
		var count uint64
		if p, err := describe(frames, func(commitlog.Header) { count++ }); err == nil {
			require.Equal(t, p.First+count-1, p.Last.Index)
			_, err = describe(frames[:len(frames)-1], nil)
			require.Error(t, err)
		}
	})
}

func FuzzManifest(f *testing.F) {
	f.Add([]byte(`{"format":5,"shards":[{"name":"a","segment_bytes":65536,"bases":[{}],"log":[{"sha256":"` + sum(nil) + `","bytes":112}]}]}`))
	f.Add([]byte(`{"format":5,"shards":[{"name":"../a","segment_bytes":1,"bases":[{}]},null]}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		_, _ = decode(content, false) // it must not panic
		m, err := decode([]byte(`{"version":1,"sha256":"`+sum(content)+`","manifest":`+string(content)+`}`), true)
		if err != nil {
			return
		}
		m.Since()
		for _, s := range m.Shards {
			require.NotContains(t, s.Name, "/")
		}
		for o := range m.objects {
			require.Equal(t, 1, strings.Count(o.name(), "/"))
		}
	})
}

func FuzzBase(f *testing.F) {
	f.Add(append(make([]byte, 32), 0, 0, 0, 1, 0, 0, 0, 1, 'k', 'v', 0, 0, 0, 0, 0, 0, 0, 0))
	f.Add(append(make([]byte, 32), 255, 255, 255, 255, 255, 255, 255, 255))
	f.Fuzz(func(t *testing.T, base []byte) {
		size := 32 + 8
		each := func(key, value []byte) error { size += 8 + len(key) + len(value); return nil }
		if _, err := shard.ReadBase(bytes.NewReader(base), each); err == nil {
			_, err = shard.ReadBase(bytes.NewReader(base[:size-1]), each)
			require.ErrorIs(t, err, io.ErrUnexpectedEOF)
		}
	})
}

func TestANewerManifestIsNotTakenForDamage(t *testing.T) {
	_, err := decode([]byte(`{"version":2}`), true)
	require.ErrorContains(t, err, "use the release that wrote it")
	require.NotErrorIs(t, err, ErrDamaged)
}

func TestAnInsertionChangesFewPiecesOfABase(t *testing.T) {
	base := make([]byte, 12<<20)
	_, err := rand.NewChaCha8([32]byte{}).Read(base)
	require.NoError(t, err)
	split := func(b []byte) (sums []string) {
		var joined []byte
		s := splitter{emit: func(piece []byte) error {
			sums, joined = append(sums, sum(piece)), append(joined, piece...)
			return nil
		}}
		require.NoError(t, s.write(b))
		require.NoError(t, s.flush())
		require.True(t, bytes.Equal(b, joined))
		return sums
	}
	before := split(base)
	require.Greater(t, len(before), 8)
	changed := slices.DeleteFunc(split(slices.Insert(base, 1<<20, 1, 2, 3)), func(s string) bool { return slices.Contains(before, s) })
	require.Len(t, changed, 1)
}

func TestTheRateIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, begun := NewServer(nil, 1<<20, 0), time.Now()
		require.NoError(t, s.pace(t.Context(), 10<<20+burstBytes))
		require.Equal(t, 10*time.Second, time.Since(begun).Round(time.Millisecond))
	})
}

func TestOversizedObjectsAreDamage(t *testing.T) {
	a, o := Archive{Store: objectstore.Folder(vfs.NewMem(), "root")}, Object{SHA256: sum(nil), Bytes: 10}
	require.NoError(t, a.Store.Put(t.Context(), o.name(), make([]byte, 2000)))
	_, err := a.get(t.Context(), o)
	require.ErrorIs(t, err, ErrDamaged)
	require.ErrorContains(t, err, "more than 1034 bytes")
	_, err = shard.ReadBase(bytes.NewReader(append(make([]byte, 32), bytes.Repeat([]byte{127}, 8)...)), nil)
	require.ErrorContains(t, err, "the limit is 268435456")
}
