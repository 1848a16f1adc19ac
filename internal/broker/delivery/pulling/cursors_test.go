package pulling

import (
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/match"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/storage/view/topic"
)

func TestReadingsAreKeptUntilTheyAreForgotten(t *testing.T) {
	p := new(readings)
	g, h := groupQueue{"G", "T", 1}, groupQueue{"H", "T", 0}
	require.Zero(t, p.pulled(g))
	p.findOrAdd(g).pulled.Store(6)
	p.findOrAdd(h).pulled.Store(7)
	require.EqualValues(t, 6, p.pulled(g))
	require.Zero(t, testing.AllocsPerRun(100, func() { p.findOrAdd(g) }))
	p.forget("G", "")
	require.Zero(t, p.pulled(g))
	require.EqualValues(t, 7, p.pulled(h))
	p.forget("", "T")
	require.Empty(t, p.of)

	var running sync.WaitGroup
	for range 8 {
		running.Go(func() {
			for i := range int32(100) {
				p.findOrAdd(groupQueue{"G", "T", i})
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
		p.findOrAdd(groupQueue{"consumers-of-orders", "orders-of-today", 3}).pulled.Store(7)
	}
}

func TestAHeldPullDoesNotUndoTheDeliveriesOfAnotherPull(t *testing.T) {
	all := func([]byte) bool { return true }
	member := func(r *reading, name string, first bool) *pull {
		h := &share{Subgroup: clients.Subgroup{Name: name, Members: 1}, filter: all, first: first}
		r.shares = append(r.shares, h)
		q := &pull{reading: r, share: h, dest: &store.Topic{Config: &topic.Topic{}}}
		q.Queue = new(queue.Queue)
		return q
	}
	begin := func(q *pull) {
		q.cursor = q.reading.join(&clients.Client{ID: q.share.Name}, q.share.Name)
		q.reading.pull(q.cursor, 0)
	}
	var r reading
	p := &Pass{picker: new(match.Picker)}
	early, late := member(&r, "early", false), member(&r, "late", true)
	begin(early)
	abandoned := *early
	require.Equal(t, match.Deliver, early.claim(0, nil))
	p.answerOf(early, Result{}).picked(1)

	begin(late)
	require.Equal(t, match.StopBefore, late.claim(0, nil))
	require.Equal(t, match.StopBefore, abandoned.claim(0, nil))
	p.answerOf(&abandoned, Result{}).picked(0)
	require.EqualValues(t, 1, early.cursor.at())
}
