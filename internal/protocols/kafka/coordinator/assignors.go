package coordinator

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/base/minheap"
)

// The names of the server's assignors. The first is the default.
const (
	UniformAssignor = "uniform"
	RangeAssignor   = "range"
)

// share is a member as an assignor sees it.
type share struct {
	topics   []string
	previous []Partition
}

// An assignor returns the partitions of each member. Given its own result as the previous one, it changes nothing. A new coordinator
// relies on that, because targets are not stored.
type assignor func(members []share, topics map[string]Topic) [][]Partition

var assignors = map[string]assignor{UniformAssignor: assignUniformly, RangeAssignor: assignRanges}

// subscribers returns the indexes of the members of each topic that exists.
func subscribers(members []share, topics map[string]Topic) map[string][]int {
	byTopic := map[string][]int{}
	for i, m := range members {
		for _, name := range m.topics {
			if _, exists := topics[name]; exists {
				byTopic[name] = append(byTopic[name], i)
			}
		}
	}
	return byTopic
}

// assignRanges cuts each topic into consecutive ranges. Topics with the same members and equally many partitions are cut alike.
func assignRanges(members []share, topics map[string]Topic) [][]Partition {
	result := make([][]Partition, len(members))
	for name, list := range subscribers(members, topics) {
		t, next := topics[name], int32(0)
		for rank, i := range list {
			left := int32(len(list) - rank)
			for end := next + (t.Partitions-next+left-1)/left; next < end; next++ {
				result[i] = append(result[i], Partition{t.ID, next})
			}
		}
	}
	return result
}

// A pool has the partitions of all topics with the same subscribers. Any of those members can take any of those partitions.
type pool struct {
	members []int
	topics  []Topic
	owned   map[int][]Partition // by member
}

// maxLevelingRounds bounds the work for overlapping subscriptions. Equal subscriptions need one round.
const maxLevelingRounds = 100

// assignUniformly leaves each partition with its member, unless another subscriber has at least two partitions less.
func assignUniformly(members []share, topics map[string]Topic) [][]Partition {
	previous, counts := map[Partition]int{}, make([]int, len(members))
	for i, m := range members {
		for _, p := range m.previous {
			previous[p] = i
		}
	}
	pools := poolsOf(members, topics)
	free := make([][]Partition, len(pools))
	for i, p := range pools {
		free[i] = p.keep(previous, counts)
	}
	for i, p := range pools {
		takers := p.queue(counts, 1)
		for _, partition := range free[i] {
			p.give(partition, takers, counts)
		}
	}
	for round, moved := 0, true; moved && round < maxLevelingRounds; round++ {
		moved = false
		for _, p := range pools {
			moved = p.level(counts) || moved
		}
	}
	result := make([][]Partition, len(members))
	for _, p := range pools {
		for i, partitions := range p.owned {
			result[i] = append(result[i], partitions...)
		}
	}
	return result
}

// poolsOf returns the pools with the fewest members first, because their partitions have the least choice.
func poolsOf(members []share, topics map[string]Topic) (pools []*pool) {
	byTopic, byMembers := subscribers(members, topics), map[string]*pool{}
	var key []byte
	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		key = key[:0]
		for _, i := range byTopic[name] {
			key = binary.AppendUvarint(key, uint64(i))
		}
		p := byMembers[string(key)]
		if p == nil {
			p = &pool{members: byTopic[name], owned: map[int][]Partition{}}
			byMembers[string(key)], pools = p, append(pools, p)
		}
		p.topics = append(p.topics, topics[name])
	}
	slices.SortStableFunc(pools, func(a, b *pool) int { return cmp.Compare(len(a.members), len(b.members)) })
	return pools
}

// keep leaves the partitions with their previous members, and returns the other partitions.
func (p *pool) keep(previous map[Partition]int, counts []int) (free []Partition) {
	for _, t := range p.topics {
		for index := range t.Partitions {
			partition := Partition{t.ID, index}
			i, assigned := previous[partition]
			if _, subscribes := slices.BinarySearch(p.members, i); assigned && subscribes {
				p.owned[i] = append(p.owned[i], partition)
				counts[i]++
			} else {
				free = append(free, partition)
			}
		}
	}
	for _, owned := range p.owned { // a member gives up the last ones, which are then of different topics
		slices.SortStableFunc(owned, func(a, b Partition) int { return cmp.Compare(a.Index, b.Index) })
	}
	return free
}

// load is a member with its number of partitions, or with the negative of that number.
type load struct{ count, member int }

type leastFirst struct{}

func (leastFirst) Less(a, b load) bool { return cmp.Or(a.count-b.count, a.member-b.member) < 0 }
func (leastFirst) SetIndex(load, int)  {}

type loadQueue = minheap.Heap[load, leastFirst]

// queue orders the members. With the sign 1 the first has the fewest partitions, and with -1 the most.
func (p *pool) queue(counts []int, sign int) loadQueue {
	q := make(loadQueue, len(p.members))
	for at, i := range p.members {
		q[at] = load{sign * counts[i], i}
	}
	q.Init()
	return q
}

// give assigns a partition to the first of the takers.
func (p *pool) give(partition Partition, takers loadQueue, counts []int) {
	i := takers[0].member
	p.owned[i] = append(p.owned[i], partition)
	counts[i]++
	takers[0].count++
	takers.Fix(0)
}

// level moves partitions from the members with the most to those with the fewest. No member both gives and takes in one call, so an
// outdated count in the other queue does no harm.
func (p *pool) level(counts []int) (moved bool) {
	givers, takers := p.queue(counts, -1), p.queue(counts, 1)
	for len(givers) > 0 && -givers[0].count > takers[0].count+1 {
		i := givers[0].member
		last := len(p.owned[i]) - 1
		if last < 0 {
			givers.Pop()
			continue
		}
		p.give(p.owned[i][last], takers, counts)
		p.owned[i], moved = p.owned[i][:last], true
		counts[i]--
		givers[0].count++
		givers.Fix(0)
	}
	return moved
}
