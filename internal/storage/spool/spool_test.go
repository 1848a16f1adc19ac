package spool

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

const dir = "data/spool"

func newDisk(t testing.TB) *vfs.MemFS {
	files := vfs.NewCrashableMem()
	require.NoError(t, files.MkdirAll("data", 0o750))
	require.NoError(t, (&Spool{fs: files}).syncFolder(""))
	return files
}

func open(t testing.TB, files vfs.FS) *Spool {
	s, err := Open(files, dir)
	require.NoError(t, err)
	return s
}

func add(s *Spool, shard string, bodies ...string) error {
	var items []Item
	for _, body := range bodies {
		items = append(items, Item{"topic", []byte(body)})
	}
	return s.Append(shard, time.Now(), items)
}

// contents lists all messages as NUMBER:BODY.
func contents(t testing.TB, s *Spool) (all []string) {
	for _, f := range s.Files() {
		r, err := s.Read(f.ID)
		require.NoError(t, err)
		for frame, err := r.Next(); !errors.Is(err, io.EOF); frame, err = r.Next() {
			require.NoError(t, err)
			for i, item := range frame.Items {
				all = append(all, fmt.Sprintf("%d:%s", frame.First+int64(i), item.Data))
			}
		}
		require.NoError(t, r.Close())
	}
	return all
}

func TestAppendsAndRemovalsOutlastAPowerCut(t *testing.T) {
	files := newDisk(t)
	s := open(t, files)
	require.NoError(t, errors.Join(add(s, "a", "x", "y"), add(s, "b+c", "other"), add(s, "a", "z")))
	first, _ := s.Seal("a")
	require.EqualValues(t, 3, first.Messages)
	require.NoError(t, add(s, "a", "later"))
	after := open(t, files.CrashClone(vfs.CrashCloneCfg{}))
	require.Equal(t, s.Files(), after.Files())
	require.Equal(t, []string{"0:x", "1:y", "2:z", "0:other", "0:later"}, contents(t, after))
	all, own := after.Usage("topic")
	require.Positive(t, all)
	require.Positive(t, own)

	require.NoError(t, s.Remove(first.ID, false))
	require.Equal(t, []string{"0:other", "0:later"}, contents(t, open(t, files.CrashClone(vfs.CrashCloneCfg{}))))
}

// Each operation on the disk fails in turn, once or from then on.
func TestAnErrorLosesNothingAndKeepsNothingRefused(t *testing.T) {
	failures := 0
	for failing := range 20 {
		for _, lasting := range []bool{false, true} {
			files, count := newDisk(t), 0
			s := open(t, files)
			s.fs = errorfs.Wrap(files, errorfs.InjectorFunc(func(errorfs.Op) error {
				if count++; count == failing+1 || lasting && count > failing {
					return syscall.EIO
				}
				return nil
			}))
			outcomes := map[string]error{}
			for _, body := range []string{"a long first one", "second", "third"} {
				outcomes[body] = add(s, "a", body)
			}
			for _, percent := range []int{0, 50, 100} {
				kept := fmt.Sprint(contents(t, open(t, files.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rand.New(rand.NewPCG(1, 2))}))))
				for body, err := range outcomes {
					switch {
					case err == nil:
						require.Contains(t, kept, body)
					case !errors.Is(err, ErrUncertain):
						failures++
						require.NotContains(t, kept, body)
					}
				}
			}
		}
	}
	require.Greater(t, failures, 20)
}

// smallDisk writes the part of a file that fits.
type smallDisk struct {
	vfs.FS
	room int64
}

type smallFile struct {
	vfs.File
	disk *smallDisk
}

func (d *smallDisk) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.OpenReadWrite(name, c, o...)
	return smallFile{f, d}, err
}

func (f smallFile) WriteAt(b []byte, at int64) (int, error) {
	n, err := f.File.WriteAt(b[:min(int64(len(b)), max(f.disk.room-at, 0))], at)
	if n < len(b) {
		err = syscall.ENOSPC
	}
	return n, err
}

func TestAFullDiskRefusesUntilThereIsRoom(t *testing.T) {
	files := &smallDisk{newDisk(t), 100}
	s := open(t, files)
	require.NoError(t, add(s, "a", "first"))
	err := add(s, "a", "small", string(make([]byte, 200)))
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.NotErrorIs(t, err, ErrUncertain)
	require.Equal(t, []string{"0:first"}, contents(t, open(t, files)))
	files.room = 1000
	require.NoError(t, add(s, "a", "second"))
	require.Equal(t, []string{"0:first", "1:second"}, contents(t, open(t, files)))
}

func TestDamageCostsOnlyItsFrame(t *testing.T) {
	inner := (&Frame{1, []Item{{"topic", []byte("no message")}}}).encode("OTHER", 0)
	sizes := len((&Frame{0, []Item{{"topic", []byte("a")}}}).encode("", 0))
	for at := range headerBytes + 8 {
		files := newDisk(t)
		s := open(t, files)
		require.NoError(t, errors.Join(add(s, "a", "a"), add(s, "a", "b", string(inner)), add(s, "a", "d")))
		_, err := s.files[0].writer.WriteAt([]byte{0xA5, 0x5A, 0xA5}, int64(sizes+at))
		require.NoError(t, err)
		after := open(t, files)
		require.Equal(t, []string{"0:a", "3:d"}, contents(t, after))
		require.EqualValues(t, 4, after.Files()[0].Messages)

		require.NoError(t, after.Remove(after.Files()[0].ID, true))
		names, _ := files.List(dir)
		require.Len(t, names, 1)
		require.Empty(t, open(t, files).Files())
	}
}

type memoryFile struct{ *bytes.Reader }

func (memoryFile) Close() error { return nil }

func FuzzReader(f *testing.F) {
	first := (&Frame{0, []Item{{"topic", []byte("one")}, {"", nil}}}).encode("ID", 0)
	f.Add(append(first, (&Frame{2, []Item{{"topic", []byte("three")}}}).encode("ID", int64(len(first)))...))
	f.Add(first[headerBytes:])
	f.Fuzz(func(t *testing.T, b []byte) {
		if items := decodeItems(b); items != nil { // a fuzzer does not pass the checksums
			require.Equal(t, items, decodeItems((&Frame{0, items}).encode("ID", 0)[headerBytes:]))
		}
		r, next := Reader{file: memoryFile{bytes.NewReader(b)}, id: "ID", size: int64(len(b))}, int64(0)
		for frame, err := r.Next(); !errors.Is(err, io.EOF); frame, err = r.Next() {
			require.NoError(t, err)
			require.GreaterOrEqual(t, frame.First, next)
			next = frame.First + int64(len(frame.Items))
		}
	})
}
