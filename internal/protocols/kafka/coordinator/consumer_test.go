package coordinator

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// beater is a member's side of the consumer protocol. It follows each assignment at once, and always sends complete requests.
type beater struct {
	r *rig
	BeatRequest
}

func (r *rig) beater(id string, topics ...string) *beater {
	return &beater{r, BeatRequest{
		Group: "g", MemberID: id, SessionTimeout: session, RebalanceTimeout: rebalanceTime, Topics: topics, Owned: []Partition{},
	}}
}

func (b *beater) try() (Beat, error) { return b.r.Beat(b.r.t.Context(), new(b.BeatRequest)) }

func (b *beater) follow(answer Beat) {
	b.Epoch = answer.Epoch
	if answer.Assignment != nil {
		b.Owned = answer.Assignment
	}
}

func (b *beater) beat() *beater {
	b.r.t.Helper()
	answer, err := b.try()
	require.NoError(b.r.t, err)
	b.follow(answer)
	return b
}

func (b *beater) fails(want code.Code) {
	b.r.t.Helper()
	_, err := b.try()
	require.ErrorIs(b.r.t, err, want)
}

func (b *beater) with(epoch int32) *beater {
	other := *b
	other.Epoch = epoch
	return &other
}

func (b *beater) ref(partitions ...Partition) Ref {
	return Ref{Group: "g", MemberID: b.MemberID, Generation: b.Epoch, Partitions: slices.Values(partitions)}
}

func (r *rig) converge(members ...*beater) {
	r.t.Helper()
	for range 4 {
		for _, b := range members {
			b.beat()
		}
	}
	require.Equal(r.t, Stable, r.Describe("g").State)
}

// halves returns two members that have two partitions each.
func (r *rig) halves() (a, b *beater) {
	r.topics["t"] = topicOf("t", 4)
	a, b = r.beater("a", "t"), r.beater("b", "t")
	b.InstanceID = "static"
	r.converge(a, b)
	require.Len(r.t, a.Owned, 2)
	require.Len(r.t, b.Owned, 2)
	return a, b
}

func TestAPartitionMovesAfterItsOwnerHasGivenItUp(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		r.topics["t"] = topicOf("t", 2)
		a := r.beater("a", "t").beat()
		all := a.Owned
		require.Len(t, all, 2)
		b := r.beater("b", "t").beat()
		require.Equal(t, []int32{2, 3}, []int32{a.Epoch, b.Epoch})

		told, err := a.try()
		require.NoError(t, err)
		require.Equal(t, Beat{2, session / 4, all[:1]}, told)
		r.restart()
		require.Empty(t, b.beat().Owned)
		require.Equal(t, Reconciling, r.Describe("g").State)
		require.NoError(t, r.commit(a.ref(all...)))

		a.follow(told)
		old := *a
		require.Equal(t, b.Epoch, a.beat().Epoch)
		require.Equal(t, all[1:], b.beat().Owned)
		require.Equal(t, Stable, r.Describe("g").State)

		require.NoError(t, r.commit(old.ref(all[0])), "the member has had the partition all the time")
		require.Equal(t, code.StaleMemberEpoch, r.commit(old.ref(all...)))
		require.Equal(t, code.StaleMemberEpoch, r.commit(b.with(old.Epoch).ref(all[1])))
		require.Equal(t, code.StaleMemberEpoch, r.commit(a.with(99).ref()))
		require.Equal(t, code.UnknownMemberID, r.commit(Ref{Group: "g", Generation: -1}))
		require.NoError(t, r.CheckFetch(a.ref()))
		require.Equal(t, code.StaleMemberEpoch, r.CheckFetch(old.ref()))
		require.Equal(t, code.UnknownMemberID, r.CheckFetch(r.beater("c").ref()))
		require.NoError(t, r.CheckFetch(Ref{Group: "other", MemberID: "c"}))

		require.Equal(t, a.Epoch, old.beat().Epoch, "it has only missed an answer")
		old.Epoch, old.Owned = 2, all
		old.fails(code.FencedMemberEpoch)
		a.with(99).fails(code.FencedMemberEpoch)
	})
}

func TestTheRestTakeOverThePartitionsOfAMemberThatLeaves(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		a, b := r.halves()
		a.with(LeaveEpoch).beat()
		require.Equal(t, Assigning, r.Describe("g").State)
		require.Len(t, b.beat().Owned, 4)
	})
}

func TestANewCoordinatorGoesOnInTheSameEpoch(t *testing.T) {
	for name := range assignors {
		play(t, func(t *testing.T, r *rig) {
			a, b := r.halves()
			a.Assignor = name
			r.converge(a, b)
			before, updates := r.Describe("g"), r.updates
			require.Equal(t, name, before.Protocol)
			r.restart()
			r.converge(a, b)
			require.Equal(t, before.Targets, r.Describe("g").Targets)
			require.Equal(t, updates, r.updates)
			require.Zero(t, r.Stats().Rebalances)
		})
	}
}

func TestANewCoordinatorEvictsAGroupThatIsNotStoredWhole(t *testing.T) {
	for name, damage := range map[string]func(rows []Stored){
		"too large":  func(rows []Stored) { rows[1].Member = Member{ID: rows[1].ID, Consumer: new(Consumer)} },
		"two owners": func(rows []Stored) { rows[1].Consumer = rows[0].Consumer },
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, r *rig) {
				a, b := r.halves()
				damage(r.stored["g"])
				r.restart()
				a.fails(code.UnknownMemberID)
				b.fails(code.UnknownMemberID)
				require.Empty(t, r.stored)
			})
		})
	}
}

func TestHeartbeatsOfAStableGroupNeitherReadNorWrite(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		a, b := r.halves()
		b.Pattern = new("t.*")
		r.converge(a, b)
		lookups, updates := r.lookups.Load(), r.updates
		r.converge(a, b)
		a.Topics, a.Owned, a.RebalanceTimeout = nil, nil, -1
		answer, err := a.try()
		require.NoError(t, err)
		require.Nil(t, answer.Assignment)
		require.Equal(t, lookups, r.lookups.Load())
		require.Equal(t, updates, r.updates)
	})
}

func TestSilentAndSlowMembersLoseTheirPartitions(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		wait := func(d time.Duration, alive ...*beater) {
			for range d / time.Second {
				<-time.After(time.Second)
				synctest.Wait()
				for _, b := range alive {
					_, _ = b.try()
				}
			}
		}
		a, b := r.halves()
		wait(session+time.Second, a)
		b.fails(code.UnknownMemberID)
		require.Len(t, a.beat().beat().Owned, 4)

		c := r.beater("c", "t").beat()
		wait(rebalanceTime/2, a, c) // a lives, and keeps its partitions
		require.Empty(t, c.beat().Owned)
		r.restart()
		c.beat()
		wait(rebalanceTime+time.Second, a, c)
		a.fails(code.UnknownMemberID)
	})
}

func TestAStaticMemberPassesItsPartitionsToItsSuccessor(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		a, b := r.halves()
		next := r.beater("next", "t")
		next.InstanceID = b.InstanceID
		next.fails(code.UnreleasedInstanceID)
		require.EqualValues(t, AwayEpoch, b.with(AwayEpoch).beat().Epoch)
		a.with(AwayEpoch).fails(code.InvalidRequest)
		require.Equal(t, code.StaleMemberEpoch, r.commit(b.ref()))
		r.restart()
		require.Len(t, a.beat().Owned, 2)
		require.Equal(t, b.Owned, next.beat().Owned)
		require.Equal(t, b.Epoch, next.Epoch)
		b.fails(code.FencedInstanceID)
		require.Len(t, r.stored["g"], 2)

		require.NoError(t, r.Leave(Ref{Group: "g", InstanceID: "static"}))
		require.Len(t, a.beat().Owned, 4)
	})
}

func TestAPatternFollowsTheTopicsThatItsMemberMayRead(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		for _, name := range []string{"log-a", "log-secret", "catalog-a"} {
			r.topics[name] = topicOf(name, 1)
		}
		a := r.beater("a")
		a.Pattern = new("log-.*|cat")
		require.Equal(t, []Partition{{r.topics["log-a"].ID, 0}}, a.beat().Owned)
		r.topics["log-b"] = topicOf("log-b", 2)
		require.Len(t, a.beat().Owned, 3)
		r.topics["log-b"] = topicOf("again", 1)
		delete(r.topics, "log-a")
		r.restart()
		require.Equal(t, []Partition{{r.topics["log-b"].ID, 0}}, a.beat().beat().Owned)

		for _, bad := range []string{"a)|(b", `(?=a)`, strings.Repeat("a", maxPatternBytes+1), strings.Repeat("a{1000}", 11), strings.Repeat(`\pL`, 99)} {
			a.Pattern = &bad
			a.fails(code.InvalidRegularExpression)
		}
		a.Pattern = new("")
		require.Empty(t, a.beat().Owned)
	})
}

func TestAHoldTakesThePartitionsFromConsumers(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		a, b := r.halves()
		owned := a.Owned
		r.paused.Store(true)
		require.Empty(t, a.beat().Owned)
		require.NoError(t, r.commit(a.ref(owned...)), "a member commits before it gives up its partitions")
		r.restart()
		r.converge(a, b)
		require.Empty(t, b.Owned)
		r.paused.Store(false)
		r.restart()
		r.converge(a, b)
		require.Len(t, b.Owned, 2)
	})
}

func TestACommitFromBeforeAnEvictionStaysInvalid(t *testing.T) {
	for name, evict := range map[string]func(*rig){
		"reset":         func(r *rig) { r.Evict("g", "a") },
		"removed shard": func(r *rig) { r.shards = TopicShards{"t": {"a": 0}} },
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, r *rig) {
				r.shards, r.topics["t"] = TopicShards{"t": {"a": 0, "b": 0}}, topicOf("t", 1)
				a := r.beater("a", "t").beat()
				evict(r)
				a.fails(code.UnknownMemberID)
				require.Zero(t, r.bytes.Load())
				r.restart()
				require.Equal(t, a.Owned, r.beater("a", "t").beat().Owned)
				require.Equal(t, code.StaleMemberEpoch, r.commit(a.ref(a.Owned...)))
				require.EqualValues(t, 2, r.begins.Load())
			})
		})
	}
}

func TestAGroupChangesItsProtocolOnlyWhileItIsEmpty(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		a := r.beater("a", "t")
		a.with(1).fails(code.GroupIDNotFound)
		a.beat()
		require.ErrorIs(t, <-r.consumer("").join(t.Context()).joins, code.InconsistentGroupProtocol)
		require.Equal(t, code.UnknownMemberID, r.Heartbeat(a.ref()))
		a.with(LeaveEpoch).beat()
		require.NotNil(t, r.Describe("g").Targets)

		classic := r.consumer("").join(t.Context())
		r.settle(classic)
		r.beater("a", "t").fails(code.GroupIDNotFound)
		require.NoError(t, r.Leave(classic.ref))
		require.Nil(t, r.Describe("g").Targets)
		r.beater("a", "t").beat()
	})
}

// Members come, go and change their topics, while answers are lost, writes fail and coordinators change.
func TestNoPartitionEverHasTwoOwners(t *testing.T) {
	for seed := range uint64(60) {
		play(t, func(t *testing.T, r *rig) {
			random, names := rand.New(rand.NewPCG(seed, 0)), []string{"a", "b", "c"}
			var members []*beater
			for step := range 200 {
				name, i := names[random.IntN(3)], random.IntN(len(members)+1)
				switch n := random.IntN(40); {
				case i == len(members) && i < 5:
					members = append(members, r.beater(fmt.Sprint(step), names[random.IntN(3):]...))
					members[i].Assignor = []string{UniformAssignor, RangeAssignor}[seed%2]
				case n == 0:
					r.restart()
				case n == 1:
					r.paused.Store(random.IntN(3) == 0)
				case n < 5:
					r.topics[name] = topicOf(name, r.topics[name].Partitions+2)
				case i == len(members):
				case n == 5:
					members[i].Topics = names[:1+random.IntN(3)]
				case n == 6:
					_, _ = members[i].with(LeaveEpoch).try()
					members = slices.Delete(members, i, i+1)
				default:
					if n < 10 {
						r.broken = code.CoordinatorNotAvailable
					}
					answer, err := members[i].try()
					r.broken = nil
					switch {
					case errors.Is(err, code.FencedMemberEpoch):
						members[i].follow(Beat{Assignment: []Partition{}})
					case err != nil:
						require.ErrorIs(t, err, code.CoordinatorNotAvailable, "seed %d", seed)
					case n > 14:
						members[i].follow(answer)
					}
				}
				owned := Grants{}
				for _, b := range members {
					for _, p := range b.Owned {
						require.False(t, owned.has(p), "seed %d, step %d", seed, step)
						owned[p] = b.Epoch
					}
				}
			}
			members = append(members, r.beater("last", names...))
			for _, b := range members {
				b.follow(Beat{Assignment: []Partition{}})
			}
			r.converge(members...)
			r.Evict("g", "last")
			require.Zero(t, r.bytes.Load())
		})
	}
}

func FuzzGrants(f *testing.F) {
	f.Add(`{"74000000000000000000000000000000":{"2":[0,1],"3":[7]}}`)
	f.Fuzz(func(t *testing.T, text string) {
		var read, again Grants
		if json.Unmarshal([]byte(text), &read) != nil {
			return
		}
		written, err := json.Marshal(read)
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(written, &again))
		require.Equal(t, read, again)
	})
}
