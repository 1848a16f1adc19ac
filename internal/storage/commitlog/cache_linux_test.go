//go:build !portable

package commitlog

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/internal/testing/testenv"
	"github.com/metaqio/metaq/message"
)

const (
	mib          = 1 << 20
	cachedLogEnd = 12 * mib // what lies before it has left the ring
)

// cachedLog is a log on the real disk, all of which is in the page cache.
func cachedLog(t *testing.T, cache *Cache) *Log {
	o := Options{Dir: t.TempDir(), SegmentBytes: 8 * mib, RingBytes: 64 << 10, Cache: cache}
	var disk unix.Statfs_t
	require.NoError(t, unix.Statfs(o.Dir, &disk))
	if disk.Type == unix.TMPFS_MAGIC || os.Getpagesize() != pageBytes {
		testenv.Missing(t, "a temporary folder on a disk, and pages of 4 KiB")
	}
	l, _ := open(t, o)
	fill(t, l, cachedLogEnd+mib)
	return l
}

// coldLog is a cachedLog that has left the page cache.
func coldLog(t *testing.T, cache *Cache) *Log {
	l := cachedLog(t, cache)
	evictFully(t, l, 0, cachedLogEnd)
	return l
}

// evictFully takes a range out of the page cache. One eviction skips the pages that the kernel is moving to compact memory.
func evictFully(t *testing.T, l *Log, from, to message.Position) {
	require.Eventually(t, func() bool {
		l.Evict(from, to)
		return cachedBytes(l, from, to) == 0
	}, time.Minute, time.Millisecond)
}

// watchCompaction returns a check of the cached bytes after evictions. The check is exact, except for the pages that the kernel has
// isolated for compaction since this call: an eviction skips such a page.
func watchCompaction(t *testing.T) (requireCached func(want, got int64, why ...any)) {
	isolatedPages := func() (pages int64) {
		counters, err := os.ReadFile("/proc/vmstat")
		require.NoError(t, err)
		if _, value, found := strings.Cut(string(counters), "\ncompact_isolated "); found { // a kernel may be built without compaction
			_, err = fmt.Sscan(value, &pages)
			require.NoError(t, err)
		}
		return pages
	}
	before := isolatedPages()
	return func(want, got int64, why ...any) {
		require.GreaterOrEqual(t, got, want, why...)
		require.LessOrEqual(t, got, want+(isolatedPages()-before)*pageBytes, why...)
	}
}

// cachedBytes asks the kernel how much of a range the page cache has.
func cachedBytes(l *Log, from, to message.Position) (bytes int64) {
	for _, s := range l.segments() {
		s.mapped().Survey(int64(max(from-s.start, 0)), int64(min(to, s.end())-s.start), func(_ int64, cached bool) {
			if cached {
				bytes += pageBytes
			}
		})
	}
	return bytes
}

// replay reads the log as a consumer does, and returns what it was charged and how often it needed the disk.
func replay(t *testing.T, l *Log, from, to message.Position, spare int64) (charged, fetches int64) {
	const size = 16 << 10
	for pos := from; pos < to; pos += size {
		at := func(int) (message.Position, int) { return pos, size }
		if _, err := l.readResident(nil, pos, size); err != nil {
			charged, fetches = charged+l.Fetch(1, at, spare), fetches+1
			_, err = l.readResident(nil, pos, size)
			require.NoError(t, err, "at %d", pos)
		}
	}
	return charged, fetches
}

func TestAReplayStaysWithinTheCacheAndPaysForEveryPage(t *testing.T) {
	requireCached := watchCompaction(t)
	var cache Cache
	cache.SetLimit(2 * mib)
	l := coldLog(t, &cache)
	charged, fetches := replay(t, l, 0, 11*mib, mib/2)
	require.GreaterOrEqual(t, charged, int64(11*mib), "the kernel has read nothing by itself")
	require.LessOrEqual(t, charged, int64(11*mib+mib/2))
	require.Less(t, fetches, int64(40), "the read-ahead has grown")
	cold, _ := cache.Bytes()
	require.InDelta(t, 2*mib, cold, 0.6*mib)
	require.LessOrEqual(t, cold, int64(2*mib))
	requireCached(cold, cachedBytes(l, 0, cachedLogEnd), "although the reader had mapped the pages")
	require.True(t, l.Resident(11*mib-pageBytes, pageBytes))
	requireCached(0, cachedBytes(l, 8*mib, 8*mib+pageBytes))
	require.Equal(t, cachedBytes(l, 8*mib, 8*mib+pageBytes) > 0, l.Resident(8*mib, pageBytes), "the map does not remember an evicted page")
}

func TestLogsShareACache(t *testing.T) {
	requireCached := watchCompaction(t)
	var cache Cache
	cache.SetLimit(mib)
	first, second := coldLog(t, &cache), coldLog(t, &cache)
	replay(t, first, 0, mib, 0)
	replay(t, second, 0, mib/2, 0)
	requireCached(mib/2, cachedBytes(first, 0, cachedLogEnd))
	require.NoError(t, first.Close())
	replay(t, second, mib/2, 2*mib, 0)
	requireCached(mib, cachedBytes(second, 0, cachedLogEnd))

	cache.SetLimit(0)
	replay(t, second, 2*mib, 4*mib, 0)
	requireCached(3*mib, cachedBytes(second, 0, cachedLogEnd))
}

func TestAReplayEvictsOnlyWhatItHasRead(t *testing.T) {
	var cache Cache
	cache.SetLimit(mib)
	l := cachedLog(t, &cache)
	evictFully(t, l, 0, 2*mib)
	evictFully(t, l, 4*mib, cachedLogEnd)
	replay(t, l, 0, 10*mib, mib/2)
	require.EqualValues(t, 2*mib, cachedBytes(l, 2*mib, 4*mib))
}

func TestFetchReadsGapsOnlyIfTheyAreSmallAndAllowed(t *testing.T) {
	for name, c := range map[string]struct{ stride, spare, want int64 }{
		"far apart":        {256 << 10, mib, 8*pageBytes + pageBytes},
		"close":            {32 << 10, 7 * (28 << 10), 7*(32<<10) + pageBytes},
		"close, and ahead": {32 << 10, mib, 2 * (7*(32<<10) + pageBytes)},
		"nothing to spare": {32 << 10, 0, 8 * pageBytes},
	} {
		t.Run(name, func(t *testing.T) {
			l := coldLog(t, nil)
			at := func(i int) (message.Position, int) { return message.Position(int64(i) * c.stride), pageBytes }
			require.Equal(t, c.want, l.Fetch(8, at, c.spare))
			require.Equal(t, c.want, cachedBytes(l, 0, cachedLogEnd))
			require.Zero(t, l.Fetch(8, at, c.spare), "what is cached costs nothing")
		})
	}
}

func TestPagesThatAnotherReaderLoadsCostNothing(t *testing.T) {
	l := coldLog(t, nil)
	m := l.segments()[0].mapped()
	require.Equal(t, []pagecache.Extent{{From: mib, To: 2 * mib}}, m.Claim(pagecache.Extent{From: mib, To: 2 * mib}))
	require.EqualValues(t, 2*mib, fetchOne(l, 0, 3*mib, 0))
	require.EqualValues(t, 3*mib, cachedBytes(l, 0, cachedLogEnd))
	m.Unclaim(pagecache.Extent{From: mib, To: 2 * mib})
	evictFully(t, l, 0, 4*mib)
	require.EqualValues(t, 3*mib, fetchOne(l, 0, 3*mib, 0))
}

func TestSimultaneousReplaysStayWithinTheCache(t *testing.T) {
	var cache Cache
	cache.SetLimit(4 * mib)
	l := coldLog(t, &cache)
	var charged atomic.Int64
	var readers sync.WaitGroup
	for part := range message.Position(3) {
		readers.Go(func() {
			for pos := part * 4 * mib; pos < (part+1)*4*mib; pos += 64 << 10 {
				charged.Add(fetchOne(l, pos, 64<<10, 0))
			}
		})
	}
	readers.Wait()
	require.EqualValues(t, cachedLogEnd, charged.Load())
	cold, _ := cache.Bytes()
	require.EqualValues(t, 4*mib, cold)
}

func TestFetchReadsNothingBehindTheTail(t *testing.T) {
	l := coldLog(t, nil)
	fetchOne(l, cachedLogEnd-pageBytes, mib/2, 4*mib)
	fetchOne(l, 11*mib, mib+mib/2, 4*mib)
	require.Zero(t, cachedBytes(l, 14*mib, 15*mib))
}

func TestLargeRecordsLeaveTheCacheOldestFirst(t *testing.T) {
	requireCached := watchCompaction(t)
	var cache Cache
	cache.SetLimit(4 * mib)
	l := cachedLog(t, &cache)
	replay(t, l, 0, cachedLogEnd, 0)
	for _, pos := range []message.Position{0, 4 * mib, 6 * mib, 8 * mib} {
		l.CountLarge(pos, 2*mib)
	}
	requireCached(0, cachedBytes(l, 0, 2*mib)+cachedBytes(l, 4*mib, 6*mib))
	requireCached(8*mib, cachedBytes(l, 0, cachedLogEnd), "the newest stay, and the small records between them")
}

func TestOverlappingRangesAreReadAsOne(t *testing.T) {
	l := coldLog(t, nil)
	at := func(i int) (message.Position, int) { return message.Position(i * 100), 300 } // as packed records have them
	require.GreaterOrEqual(t, l.Fetch(1000, at, mib), int64(2*100_000), "the read-ahead is as long as all of them")
}

func TestFetchReadsTheBaseOfAPackedRecord(t *testing.T) {
	l := coldLog(t, nil)
	const member, distance = 2*mib + 100, 3 * pageBytes
	file, err := os.OpenFile(l.segments()[0].path, os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = file.WriteAt([]byte{0x80 | distance>>8, distance & 0xFF}, member)
	require.NoError(t, errors.Join(err, file.Sync(), file.Close()))
	evictFully(t, l, 0, cachedLogEnd)
	require.EqualValues(t, distance+pageBytes, l.FetchRecords(1, func(int) (message.Position, int) { return member, 300 }, 0))
	require.True(t, l.Resident(member-distance, distance))
}

func TestFetchLargeReadsWholePagesWithinItsLimits(t *testing.T) {
	positions := []message.Position{100, mib, 5 * mib, 8*mib + 1}
	at := func(i int) message.Position { return positions[i] }
	var cache Cache
	cache.SetLimit(16 * mib)
	l := coldLog(t, &cache)
	require.Zero(t, l.FetchLarge(4, at), "three pages are more than a quarter of the cache")
	cache.SetLimit(24 * mib)
	l.opts.Pacer.Enable(true)
	l.opts.Pacer.RecordSends()
	require.Zero(t, l.FetchLarge(4, at), "senders wait for the disk")
	require.Zero(t, cachedBytes(l, 0, cachedLogEnd))
	l.opts.Pacer.Enable(false)
	require.EqualValues(t, 6*mib, l.FetchLarge(4, at))
	require.EqualValues(t, 6*mib, cachedBytes(l, 0, cachedLogEnd))
	require.True(t, l.Resident(4*mib, 2*mib))
	require.Zero(t, l.FetchLarge(4, at), "what is cached costs nothing")
	cold, _ := cache.Bytes()
	require.EqualValues(t, 6*mib, cold)
}
