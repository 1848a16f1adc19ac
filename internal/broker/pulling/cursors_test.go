package pulling

import (
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/clients"
)

func TestReadingsAreKeptUntilTheyAreForgotten(t *testing.T) {
	p := new(readings)
	g, h := committed{"G", "T", 1}, committed{"H", "T", 0}
	require.Zero(t, p.pulled(g))
	p.reach(g).pulled.Store(6)
	p.reach(h).pulled.Store(7)
	require.EqualValues(t, 6, p.pulled(g))
	require.Zero(t, testing.AllocsPerRun(100, func() { p.reach(g) }))
	p.forget("G", "")
	require.Zero(t, p.pulled(g))
	require.EqualValues(t, 7, p.pulled(h))
	p.forget("", "T")
	require.Empty(t, p.of)

	var running sync.WaitGroup
	for range 8 {
		running.Go(func() {
			for i := range int32(100) {
				p.reach(committed{"G", "T", i})
			}
		})
	}
	running.Wait()
	require.Len(t, p.of, 100)
}

func TestFewMembersThatLostAQueueAreRemembered(t *testing.T) {
	var r reading
	for i := range 100 {
		r.join(&clients.Client{ID: fmt.Sprint(i)}, "G")
	}
	require.Len(t, r.cursors, maxCursors)
	require.Equal(t, "99", r.reader("G").client.ID)
}

func BenchmarkPulled(b *testing.B) {
	p := new(readings)
	b.ReportAllocs()
	for b.Loop() {
		p.reach(committed{"consumers-of-orders", "orders-of-today", 3}).pulled.Store(7)
	}
}
