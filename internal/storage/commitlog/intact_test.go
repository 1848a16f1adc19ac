package commitlog

import (
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/message"
)

// storedRecord is a record with its classic encoding, and the span that it takes in the log.
type storedRecord struct {
	Span
	classic []byte
}

// addRecords seals an entry with records of several sizes, of which the small ones are packed.
func addRecords(t *testing.T, l *Log, rng *rand.Rand, index uint64) (records []storedRecord) {
	buf, pos, err := l.Reserve(12_000)
	require.NoError(t, err)
	var packer packed.Packer
	frame := buf[:HeaderSize]
	for count := 1 + rng.IntN(30); len(records) < count && len(frame) < 8000; {
		at, body := pos+message.Position(len(frame)), fmt.Appendf(nil, "%x", payload(rng.Uint64(), 8<<rng.IntN(8)))
		classic := message.AppendRecord(nil, &message.Record{Topic: []byte("T"), Position: at, Body: body, Properties: []byte("k\x01value")})
		var member bool
		if frame, member = packer.Pack(frame, classic); !member {
			frame = append(frame, classic...)
		}
		records = append(records, storedRecord{Span{at, pos + message.Position(len(frame))}, classic})
	}
	l.Seal(frame, Header{Kind: KindMessages, Packed: true, Count: uint32(len(records)), Term: 1, Index: index})
	require.NoError(t, l.Write())
	return records
}

// waysToRead are all that return the bytes of a record. Each reports false if it has returned none.
var waysToRead = map[string]func(t *testing.T, l *Log, r storedRecord) ([]byte, bool){
	"ReadRecord": func(_ *testing.T, l *Log, r storedRecord) ([]byte, bool) {
		b, err := l.ReadRecord(nil, r.From, len(r.classic))
		return b, err == nil
	},
	"Gather": func(_ *testing.T, l *Log, r storedRecord) ([]byte, bool) {
		at := func(int) (message.Position, int) { return r.From, len(r.classic) }
		l.FetchRecords(1, at, 0)
		return gather(l, nil, 1, at)
	},
	"AppendRun": func(_ *testing.T, l *Log, r storedRecord) ([]byte, bool) {
		if r.size() != len(r.classic) {
			return nil, false
		}
		return l.AppendRun(nil, Run{Position: r.From, Bytes: r.size()})
	},
	"Lend": func(t *testing.T, l *Log, r storedRecord) ([]byte, bool) {
		loan := l.Lend(r.From, r.size())
		if loan == nil {
			return nil, false
		}
		defer loan.Close()
		b := make([]byte, r.size())
		require.NoError(t, loan.segment.readAt(b, loan.offset))
		return b, r.size() == len(r.classic)
	},
}

func TestNoWayToReadReturnsAChangedByte(t *testing.T) {
	for _, disk := range []string{"files", "memory"} {
		for _, state := range []string{"written", "reopened", "compressed"} {
			t.Run(disk+" "+state, func(t *testing.T) {
				o := Options{FS: vfs.NewMem(), Dir: "log", SegmentBytes: 2 * blockBytes, RingBytes: 64 << 10, Alone: true}
				if disk == "files" {
					o.FS, o.Dir = vfs.Default, t.TempDir()
				}
				rng := rand.New(rand.NewPCG(1, 2))
				l, _ := open(t, o)
				var records []storedRecord
				for i := uint64(1); l.Tail() < 5*blockBytes; i++ {
					records = append(records, addRecords(t, l, rng, i)...)
				}
				require.NoError(t, l.Sync())
				if state == "reopened" {
					require.NoError(t, l.Close())
					l, _ = open(t, o)
				}
				readAll := func() (failed int) {
					for _, i := range rng.Perm(len(records)) {
						for name, read := range waysToRead {
							b, ok := read(t, l, records[i])
							require.True(t, !ok || string(b) == string(records[i].classic), "%s of the record at %d", name, records[i].From)
							if !ok && name == "ReadRecord" {
								failed++
							}
						}
					}
					return failed
				}
				if state != "compressed" {
					require.Zero(t, readAll(), "a first check must not vouch for later reads")
				}
				for range 40 { // anywhere in the stored bytes, also in the ring's part of the files
					r := records[rng.IntN(len(records))]
					overwrite(t, o, r.From+message.Position(rng.IntN(r.size())), []byte{0xf7})
				}
				if state == "compressed" {
					require.NoError(t, l.Compress(0, unpaced))
				}
				require.Positive(t, readAll())
			})
		}
	}
}

func TestTheSumsOfChunksAreTheSameHoweverTheyAreLearnt(t *testing.T) {
	o, rng := small(vfs.NewMem(), false), rand.New(rand.NewPCG(3, 4))
	l, _ := open(t, o)
	for i := range uint64(150) {
		add(t, l, 1, i+1, rng.IntN(2<<rng.IntN(13)))
		require.NoError(t, l.Write())
	}
	for _, reopened := range []bool{false, true} {
		if reopened {
			require.NoError(t, errors.Join(l.Sync(), l.Close()))
			l, _ = open(t, o)
			require.Zero(t, l.sums.get(0))
			for pos := message.Position(0); pos < 64<<10; pos += 100 {
				_, err := l.Read(nil, pos, 100)
				require.NoError(t, err)
			}
		}
		for chunk := range (Span{0, 64 << 10}).chunks() {
			b, err := l.read(nil, chunk.From, chunkBytes)
			require.NoError(t, err)
			if sum := l.sums.get(chunk.From); sum != 0 || chunk.To < 56<<10 { // the pad has none
				require.Equal(t, crc32.Checksum(b, castagnoli), sum, "chunk at %d", chunk.From)
			}
		}
	}
}

func TestALongReadOfSmallFramesReadsTheFileOnlyAFewTimes(t *testing.T) {
	var read atomic.Int64
	o := Options{FS: countingFS{vfs.NewMem(), &read}, Dir: "log", SegmentBytes: 2 << 20, RingBytes: 64 << 10}
	l, _ := open(t, o)
	for i := uint64(1); l.Tail() < 1200<<10; i++ {
		add(t, l, 1, i, 150)
		require.NoError(t, l.Write())
	}
	require.NoError(t, errors.Join(l.Sync(), l.Close()))
	l, _ = open(t, o)
	want, err := l.ReadDamaged(0, 1<<20)
	require.NoError(t, err)
	read.Store(0)
	got, err := l.Read(nil, 0, 1<<20)
	require.NoError(t, err)
	require.Equal(t, want, got)
	require.InDelta(t, 2<<20, read.Load(), 1<<20)
}

// countingFS counts the bytes that are read from the files which are open for writing.
type countingFS struct {
	vfs.FS
	read *atomic.Int64
}

type countingFile struct {
	vfs.File
	read *atomic.Int64
}

func (fs countingFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.OpenReadWrite(name, c, o...)
	return countingFile{f, fs.read}, err
}

func (f countingFile) ReadAt(b []byte, off int64) (int, error) {
	f.read.Add(int64(len(b)))
	return f.File.ReadAt(b, off)
}

func TestABodyThatImitatesFramesIsNotTakenForDamage(t *testing.T) {
	o := small(vfs.NewMem(), false)
	l, _ := open(t, o)
	buf, pos, err := l.Reserve(8000)
	require.NoError(t, err)
	clear(buf)
	(&Header{Kind: KindMessages, Index: 7, Position: pos + 2000, Size: 100}).put(buf[2000:2100])
	(&Header{Kind: KindMessages, Index: 8, Position: pos + 4000, Size: 3000}).putFields(buf[4000:])
	l.Seal(buf, Header{Kind: KindMessages, Term: 1, Index: 1})
	for i := range uint64(100) {
		add(t, l, 1, i+2, 1000)
		require.NoError(t, l.Write())
	}
	require.NoError(t, errors.Join(l.Sync(), l.Close()))
	for _, at := range []message.Position{3000, 5000} {
		l, _ = open(t, o)
		_, _ = l.Read(nil, at, 100) // it may suspect damage
		pending, err := l.Repair(t.Context(), Checker{Sound: anyFrame, Found: func(Damage) []Span { panic("nothing is damaged") }})
		require.NoError(t, err)
		require.False(t, pending)
		b, err := l.Read(nil, at, 100)
		require.NoError(t, err)
		require.Equal(t, make([]byte, 100), b)
		require.NoError(t, l.Close())
	}
}

func TestFurtherDamageToWhatWasSavedOfAFrameIsNoticed(t *testing.T) {
	o := small(vfs.NewMem(), false)
	l, _ := open(t, o)
	add(t, l, 1, 1, 8000)
	for i := range uint64(100) {
		add(t, l, 1, i+2, 1000)
		require.NoError(t, l.Write())
	}
	var changed []Span
	damage := func(pos message.Position) {
		overwrite(t, o, pos, []byte("damage"))
		_, err := l.Read(nil, pos, 10)
		require.ErrorIs(t, err, ErrRepairing)
		_, err = l.Repair(t.Context(), Checker{Sound: anyFrame, Found: func(d Damage) []Span { changed = d.Changed; return d.Changed }})
		require.NoError(t, err)
		_, err = l.Read(nil, pos, 10)
		require.ErrorIs(t, err, ErrDamaged)
	}
	damage(2100)
	require.Equal(t, []Span{{2048, 3072}}, changed)
	l.sums = l.opts.Cache.sums.newTable() // other logs have displaced them
	b, err := l.Read(nil, 5200, 10)
	require.NoError(t, err)
	require.Equal(t, payload(1, 8000)[5200-HeaderSize:][:10], b)
	damage(5200)
	require.Equal(t, []Span{{2048, 3072}, {5120, 6144}}, l.Damaged())
}

func TestALoanIsVerifiedAgainWhileItWaits(t *testing.T) {
	o := small(vfs.Default, false)
	o.Dir, o.Alone = t.TempDir(), true
	l, _ := open(t, o)
	pos := add(t, l, 1, 1, 8000)
	require.NoError(t, l.Write())
	loan := l.Lend(pos, 8000)
	if loan == nil {
		t.Skip("this system has no maps")
	}
	defer loan.Close()
	overwrite(t, o, 7990, []byte("damage"))
	loan.verified = time.Now().Add(-loanTrust)
	require.False(t, loan.Resident())
	repaired := make(chan error)
	go func() {
		<-l.DamageFound()
		_, err := l.Repair(t.Context(), Checker{Sound: anyFrame})
		repaired <- err
	}()
	require.NoError(t, errors.Join(loan.Load(), <-repaired))
	require.True(t, loan.Resident())
}
