package coordinator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func topicOf(name string, partitions int32) (t Topic) {
	copy(t.ID[:], name)
	t.Partitions = partitions
	return t
}

// reassign makes the result the members' previous assignment, and counts the partitions that have left a member.
func reassign(f assignor, members []share, topics map[string]Topic) (moved int) {
	for i, got := range f(members, topics) {
		for _, p := range members[i].previous {
			if !slices.Contains(got, p) {
				moved++
			}
		}
		members[i].previous = got
	}
	return moved
}

func TestRangesAreCutAlike(t *testing.T) {
	a, b := topicOf("a", 3), topicOf("b", 3)
	both := []string{"a", "b", "missing"}
	got := assignRanges([]share{{topics: both}, {topics: both}, {}}, map[string]Topic{"a": a, "b": b})
	require.ElementsMatch(t, []Partition{{a.ID, 0}, {a.ID, 1}, {b.ID, 0}, {b.ID, 1}}, got[0])
	require.ElementsMatch(t, []Partition{{a.ID, 2}, {b.ID, 2}}, got[1])
	require.Empty(t, got[2])
}

func TestANewMemberTakesOnlyItsShare(t *testing.T) {
	topics := map[string]Topic{"a": topicOf("a", 7), "b": topicOf("b", 1), "c": topicOf("c", 22)}
	var members []share
	for size := 1; size <= 40; size++ {
		members = append(members, share{topics: []string{"a", "b", "c"}})
		moved := reassign(assignUniformly, members, topics)
		if size > 1 {
			require.Equal(t, 30/size, moved)
		}
	}
	for len(members) > 1 {
		members = members[1:]
		require.Zero(t, reassign(assignUniformly, members, topics))
	}
}

func TestAssignmentsAreCompleteBalancedAndFinal(t *testing.T) {
	for seed := range uint64(300) {
		random, topics, members := rand.New(rand.NewPCG(seed, 0)), map[string]Topic{}, []share(nil)
		name := []string{UniformAssignor, UniformAssignor, RangeAssignor}[seed%3]
		for range 12 {
			changed := fmt.Sprint(random.IntN(5))
			topics[changed] = topicOf(changed, 1+random.Int32N(12))
			var m share
			for _, i := range random.Perm(6)[:1+random.IntN(5)] {
				m.topics = append(m.topics, fmt.Sprint(i))
			}
			members = append(members, m)
			if random.IntN(3) == 0 {
				members[0].topics = m.topics
			}
			reassign(assignors[name], members, topics)
			require.Zero(t, reassign(assignors[name], members, topics), "seed %d", seed)

			total := 0
			for topic, list := range subscribers(members, topics) {
				total += int(topics[topic].Partitions)
				for index := range topics[topic].Partitions {
					at := slices.IndexFunc(list, func(i int) bool { return slices.Contains(members[i].previous, Partition{topics[topic].ID, index}) })
					require.GreaterOrEqual(t, at, 0, "seed %d", seed)
					fewer := func(i int) bool { return len(members[i].previous)+1 < len(members[list[at]].previous) }
					require.False(t, name == UniformAssignor && slices.ContainsFunc(list, fewer), "seed %d", seed)
				}
			}
			for _, m := range members {
				total -= len(m.previous)
			}
			require.Zero(t, total, "seed %d", seed)
		}
	}
}
