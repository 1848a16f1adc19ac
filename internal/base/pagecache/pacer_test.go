package pagecache

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// orderedDisk serves one request after the other.
type orderedDisk struct {
	busy    chan struct{}
	latency time.Duration
	rate    float64 // bytes a second
}

func (d *orderedDisk) serve(bytes int64) {
	d.busy <- struct{}{}
	<-time.After(d.latency + time.Duration(float64(bytes)/d.rate*float64(time.Second)))
	<-d.busy
}

// besideReaders syncs for two seconds beside eight readers. It returns the longest sync, and the MiB a second that were read.
func besideReaders(p *Pacer, d orderedDisk, syncRequests int, pause time.Duration) (longest time.Duration, rate float64) {
	d.busy = make(chan struct{}, 1)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	p.RecordSends()
	var read atomic.Int64
	var readers sync.WaitGroup
	for range 8 {
		readers.Go(func() {
			for ctx.Err() == nil {
				p.Read([]Extent{{0, 2 << 20}}, func(pages []Extent) int64 {
					bytes := pages[0].To - pages[0].From
					d.serve(bytes)
					read.Add(bytes)
					return bytes
				})
			}
		})
	}
	for ; ctx.Err() == nil; <-time.After(pause) {
		began := p.BeginSync()
		for range syncRequests {
			d.serve(0)
		}
		p.EndSync(began)
		p.RecordSends()
		longest = max(longest, time.Since(began))
	}
	rate = float64(read.Load()) / (1 << 20) / 2
	readers.Wait()
	return longest, rate
}

func TestPacedReadsKeepSyncsFast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, disk := NewPacer(), orderedDisk{latency: 200 * time.Microsecond, rate: 500 << 20}
		longest, _ := besideReaders(p, disk, 2, 2*time.Millisecond)
		require.Greater(t, longest, 50*time.Millisecond, "without the pacer")
		p = NewPacer()
		p.Enable(true)
		longest, rate := besideReaders(p, disk, 2, 2*time.Millisecond)
		require.Less(t, longest, time.Millisecond, "its own 0.4 ms and one piece")
		require.Greater(t, rate, 200.0)
	})
}

func TestPiecesGrowOnADiskWithSlowSyncsThatNeverPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPacer()
		p.Enable(true)
		longest, rate := besideReaders(p, orderedDisk{latency: time.Millisecond, rate: 500 << 20}, 5, 0)
		require.Less(t, longest, 11*time.Millisecond, "about twice its own 5 ms")
		require.Greater(t, rate, 3*20.0, "the smallest pieces would give 20")
	})
}

func TestReadsArePacedOnlyWhileSendersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPacer()
		p.Enable(true)
		pieces := func() (all [][]Extent) {
			p.Read([]Extent{{0, 4096}, {8192, 8192 + minPiece}}, func(pages []Extent) int64 { all = append(all, pages); return 0 })
			return all
		}
		require.Len(t, pieces(), 1)
		p.RecordSends()
		began := p.BeginSync() // which hangs
		const cut = 8192 + minPiece - requestBytes
		require.Equal(t, [][]Extent{{{0, 4096}, {8192, cut}}, {{cut, 8192 + minPiece}}}, pieces())
		require.Equal(t, 2*maxSyncWait, time.Since(began))
		<-time.After(sendingTime)
		require.Len(t, pieces(), 1)
	})
}
