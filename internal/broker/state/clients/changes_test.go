package clients

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// told counts what a client is told.
type told struct {
	Peer
	n *atomic.Int32
}

func (p told) ConsumersChanged(string) { p.n.Add(1) }

func TestMembersAreNotToldOfEachChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTable()
		var first, second atomic.Int32
		join := func(id, group string, n *atomic.Int32) {
			for _, g := range table.beat(&Client{ID: id, Peer: told{n: n}}, &Heartbeat{Consumers: []*Consumer{{Group: group}}}) {
				table.notify(g)
			}
		}
		settle := func(d time.Duration) {
			<-time.After(d)
			synctest.Wait()
		}
		join("a", "G", &first)
		require.EqualValues(t, 1, first.Load(), "the first change is told at once")
		for i := range 20 {
			join(fmt.Sprint("b", i), "G", new(atomic.Int32))
		}
		join("c", "H", &second)
		require.EqualValues(t, 1, first.Load())
		require.EqualValues(t, 1, second.Load(), "another group")
		settle(changesPause)
		require.EqualValues(t, 2, first.Load(), "those that came since, together")
		settle(time.Hour)
		require.EqualValues(t, 2, first.Load())
		require.EqualValues(t, 1, second.Load())
		require.Empty(t, table.changes.groups, "nothing is left of groups that have been told")

		for i := range 979 {
			join(fmt.Sprint("d", i), "G", new(atomic.Int32))
		}
		require.EqualValues(t, 3, first.Load())
		settle(changesPause)
		require.EqualValues(t, 4, first.Load())
		join("e", "G", new(atomic.Int32))
		settle(time.Second - 1)
		require.EqualValues(t, 4, first.Load(), "a thousand members are told once a second")
		settle(time.Millisecond + 1)
		require.EqualValues(t, 5, first.Load())
	})
}
