package diskspace

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/storage/shard"
)

const mib = 1 << 20

// spaceOf is a cluster with segments of 16 MiB and logs of 100 MiB. Each disk has 1000 MiB, of which the given amount is used.
func spaceOf(l placement.Layout, used map[string]int64) *Survey {
	p := &Survey{Nodes: map[string]*Node{}, LogBytes: map[string]int64{}, SegmentBytes: 16 * mib}
	for address, n := range used {
		p.Nodes[address] = &Node{Joining: true, Open: map[string]bool{}, Disk: &Disk{Used: n * mib, Free: (1000 - n) * mib, MaxUse: 85, StopUse: 90}}
	}
	for _, s := range l.Shards {
		p.LogBytes[s.Name] = 100 * mib
		for _, address := range s.Nodes {
			p.Nodes[address].Joining, p.Nodes[address].Open[s.Name] = false, true
		}
	}
	return p
}

func layoutOf(shards int, nodes ...string) placement.Layout {
	return placement.Layout{}.Grow("broker-a", shards).Balance(nodes)
}

func TestNewShardsNeedRoomForASegmentEach(t *testing.T) {
	old := layoutOf(3, "a", "b", "c")
	next := old.Grow("broker-a", 5).Balance([]string{"a", "b", "c"})
	p := spaceOf(old, map[string]int64{"a": 300, "b": 848, "c": 849})
	d := p.demands(old, next)
	require.Len(t, d, 3)
	require.NoError(t, d[0].check(p.SegmentBytes))
	require.Empty(t, d[0].warning())
	require.NoError(t, d[1].check(p.SegmentBytes))
	require.Equal(t, "b needs 52.0 MiB of disk, and has 2.0 MiB left below disk-max-use (85 %): old messages will be deleted early", d[1].warning())
	require.EqualError(t, d[2].check(p.SegmentBytes), "c has no room for broker-d, broker-e: its disk needs 52.0 MiB, so that each of its shards can fill a segment of "+
		"16.0 MiB (segment-bytes), and has 51.0 MiB left below disk-stop-use (90 %; 849.0 MiB of 1000.0 MiB are used). "+
		"Free 1.0 MiB there, enlarge that disk, or ask for fewer shards")
	require.Empty(t, p.demands(next, next), "a repeated command is not refused for what it has begun")
}

func TestMovedShardsNeedRoomForTheirLogs(t *testing.T) {
	one := 100*mib + shard.Overhead(16*mib)
	old := layoutOf(3, "a", "b", "c")
	next := old.Balance([]string{"a", "b", "d"})
	p := spaceOf(old, map[string]int64{"a": 990, "b": 990, "c": 990, "d": 0})
	only := func(old placement.Layout) demand {
		d := p.demands(old, next)
		require.Len(t, d, 1, "full nodes that get nothing are no obstacle")
		require.Equal(t, "d", d[0].address)
		return d[0]
	}
	require.Equal(t, 3*one, only(old).bytes)
	require.Equal(t, 3*one, only(next).bytes, "an emptied node at a known address")
	p.Nodes["d"].Copied = map[string]int64{"broker-a": 40 * mib}
	require.Equal(t, 3*one-40*mib, only(old).bytes, "what has arrived is on the disk already")
	p.Nodes["d"].Copied["broker-a"] = 0
	require.Equal(t, 2*one, only(old).bytes)

	delete(p.Nodes, "d")
	unknown := only(old)
	require.NoError(t, unknown.check(p.SegmentBytes))
	require.Contains(t, unknown.warning(), "d needs 330.0 MiB of disk, which is not checked")
}

func TestAutomaticPlacementMovesOnlyWhatFits(t *testing.T) {
	old := layoutOf(8, "a", "b", "c")
	full := old.Balance([]string{"a", "b", "c", "d"})
	for used, keeps := range map[int64]int{0: 6, 500: 3, 890: 1} {
		next, refusals := spaceOf(old, map[string]int64{"a": 800, "b": 800, "c": 800, "d": used}).Fit(old, full)
		require.Equal(t, used > 0, len(refusals) > 0)
		on := 0
		for i, s := range next.Shards {
			require.Contains(t, s.Nodes, s.Preferred)
			require.True(t, i == 0 || len(s.Nodes) == placement.Replicas)
			if s.Nodes[len(s.Nodes)-1] == "d" {
				on++
			}
		}
		require.Equal(t, keeps, on, "with %d MiB used", used)
	}
}
