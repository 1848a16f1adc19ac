package history

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

// node is a keeper among others, with a disk that outlasts it.
type node struct {
	*Keeper
	disk  vfs.FS
	peers []*node
	down  bool
}

func newNodes(count int) (nodes []*node) {
	for range count {
		nodes = append(nodes, &node{disk: vfs.NewMem()})
	}
	for i, n := range nodes {
		n.peers = slices.Delete(slices.Clone(nodes), i, i+1)
		n.restart()
	}
	return nodes
}

func (n *node) restart() {
	n.down = false
	n.Keeper = NewKeeper(Options{FS: n.disk, Path: "data/history", Log: slog.New(slog.DiscardHandler), Peers: func() (peers []Peer) {
		for _, p := range n.peers {
			peers = append(peers, p.serve)
		}
		return peers
	}})
	n.setLeading(true)
}

func (n *node) serve(_ context.Context, r Request) (Answer, error) {
	if n.down {
		return Answer{}, errors.New("down")
	}
	return n.Serve(r)
}

// take does what Add and Lead do with a sample.
func (n *node) take(s *sample.Sample) {
	n.Add(s)
	select {
	case <-n.due:
		n.synchronize(context.Background())
	default:
	}
}

// lead takes a sample with the same lag every ten seconds, from one second through another.
func (n *node) lead(from, to, lag int64) {
	for second := from; second <= to; second += 10 {
		n.take(lagAt(second, lag))
	}
}

// levels are the values of the last day without repetitions.
func (n *node) levels(t *testing.T) []float32 {
	return slices.Compact(lags(t, &n.History, Retention).Values)
}

func (n *node) files(t *testing.T) []string {
	names, err := n.disk.List("data/history")
	require.NoError(t, err)
	slices.Sort(names)
	return names
}

func TestHistorySurvivesARestart(t *testing.T) {
	n := newNodes(1)[0]
	n.lead(0, 2*hour, 5)
	n.lead(2*hour+10, 2*hour+20, 6) // too few for a point
	stopped, stop := context.WithCancel(t.Context())
	stop()
	n.Lead(stopped)
	require.Empty(t, n.History.points)

	n.restart()
	n.lead(2*hour+300, 2*hour+300, 7)
	require.Equal(t, []float32{5, 6, 7}, n.levels(t))
	require.Equal(t, 1, gaps(lags(t, &n.History, time.Hour)), "the time without a server is not drawn")
	require.Zero(t, n.Errors.Load())
}

func TestHistoryFollowsTheLead(t *testing.T) {
	nodes := newNodes(3)
	a, b, c := nodes[0], nodes[1], nodes[2]
	c.down = true
	a.lead(0, hour, 1)
	a.down = true
	b.lead(hour+10, 3*hour, 2)
	require.Equal(t, []float32{1, 2}, b.levels(t))

	a.restart() // takes the lead back before it has been given what it missed
	b.restart()
	c.restart()
	a.lead(3*hour+10, 3*hour+600, 3)
	require.Equal(t, []float32{1, 2, 3}, a.levels(t))
	require.Equal(t, a.files(t), c.files(t))

	a.down, b.down = true, true
	c.lead(3*hour+610, 3*hour+610, 4)
	require.Equal(t, []float32{1, 2, 3, 4}, c.levels(t))
}

func TestFilesAreMergedAndExpireOnAllNodes(t *testing.T) {
	nodes := newNodes(2)
	for second := int64(0); second < 26*hour; second += 120 {
		nodes[0].take(lagAt(second, 1))
	}
	names := nodes[1].files(t)
	require.Equal(t, nodes[0].files(t), names)
	require.LessOrEqual(t, len(names), 24*4+76)
	var total int64
	for _, name := range names {
		s, ok := parseFileName(name)
		require.True(t, ok, name)
		require.Greater(t, s.To, lagAt(hour, 0).At.UnixMilli())
		info, err := nodes[1].disk.Stat("data/history/" + name)
		require.NoError(t, err)
		total += info.Size()
	}
	require.Equal(t, total, nodes[1].DiskBytes())
}

func TestDamagedFilesComeFromAnotherNode(t *testing.T) {
	nodes := newNodes(2)
	a, b := nodes[0], nodes[1]
	for minute := range int64(4) {
		a.lead(60*minute+10, 60*minute+60, minute+1)
	}
	a.synchronize(t.Context())
	for i, name := range a.files(t) { // as after a power cut
		s, _ := parseFileName(name)
		file, err := a.folder.readFile(s)
		require.NoError(t, err)
		file[len(file)/2] ^= 1
		require.NoError(t, a.folder.writeFile("data/history/"+name, [][]byte{file, nil, file[:20]}[i%3]))
	}
	require.NoError(t, a.folder.writeFile("data/history/notes.txt", nil))
	a.restart()
	a.lead(300, 300, 9)
	require.Equal(t, []float32{1, 2, 3, 4, 9}, slices.Compact(append([]float32{1}, a.levels(t)...)))
	require.Positive(t, a.Errors.Load())
	require.Equal(t, append(b.files(t), "notes.txt"), a.files(t))
}

func TestDiskErrorsLoseNothingOnceTheyEnd(t *testing.T) {
	for seed := range uint64(5) {
		nodes, random, failing := newNodes(2), rand.New(rand.NewPCG(seed, 1)), true
		for _, n := range nodes {
			n.disk = errorfs.Wrap(n.disk, errorfs.InjectorFunc(func(errorfs.Op) error {
				if failing && random.IntN(6) == 0 {
					return errorfs.ErrInjected
				}
				return nil
			}))
			n.restart()
		}
		for lag := range int64(4) {
			nodes[0].lead(hour*lag/2+10, hour*(lag+1)/2, lag+1)
		}
		require.Positive(t, nodes[0].Errors.Load())
		failing = false
		nodes[0].synchronize(t.Context())
		nodes[0].down = true
		nodes[1].lead(2*hour+10, 2*hour+10, 5)
		require.Equal(t, []float32{1, 2, 3, 4, 5}, nodes[1].levels(t), "seed %d", seed)
		require.LessOrEqual(t, gaps(lags(t, &nodes[1].History, Retention)), 1, "seed %d", seed)
	}
}

func TestPointsOfTheFutureAreDropped(t *testing.T) {
	n := newNodes(1)[0]
	n.lead(hour, 2*hour, 9)
	n.lead(0, hour+600, 1) // the clock was set back
	require.Equal(t, []float32{1}, n.levels(t))
}

func TestLateSampleOfAnEndedTermLosesNothing(t *testing.T) {
	nodes := newNodes(2)
	a, b := nodes[0], nodes[1]
	a.lead(0, 600, 1)
	stopped, stop := context.WithCancel(t.Context())
	stop()
	a.Lead(stopped)
	a.Add(lagAt(610, 1))
	b.lead(620, hour, 2)

	a.setLeading(true)
	a.synchronize(t.Context())
	a.lead(hour+10, hour+100, 3)
	require.Equal(t, []float32{1, 2, 3}, a.levels(t))
}

func TestFrozenLeaderDoesNotCoverItsSuccessor(t *testing.T) {
	nodes := newNodes(2)
	a, b := nodes[0], nodes[1]
	a.lead(0, 630, 1)
	a.down = true
	b.lead(640, hour, 2)
	a.down = false
	a.lead(hour+10, hour+10, 1) // before it learns of its successor
	a.save()
	b.lead(hour+10, hour+200, 3)
	require.Equal(t, []float32{1, 2, 3}, b.levels(t))
}
