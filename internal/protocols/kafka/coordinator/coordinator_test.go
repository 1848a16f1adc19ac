package coordinator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

const session, rebalanceTime = 10 * time.Second, time.Minute

// rig is a coordinator with a backend in memory.
type rig struct {
	evictions sync.Map     // the callback of each member ID
	lookups   atomic.Int64 // calls of Match, Topic and Shards
	*Coordinator
	t               *testing.T
	present, begins atomic.Int32
	paused          atomic.Bool

	mu     sync.Mutex
	stored map[string][]Stored
	broken error
	shards TopicShards

	epochs  map[string]int32
	topics  map[string]Topic
	updates int
}

func (r *rig) Load() map[string][]Stored { return maps.Clone(r.stored) }

func (r *rig) Save(_ context.Context, group string, members []Stored) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.broken != nil {
		return r.broken
	}
	r.stored[group] = members
	if len(members) == 0 {
		delete(r.stored, group)
	}
	return nil
}

func (r *rig) Begin(context.Context, string, *Client) { r.begins.Add(1) }

func (r *rig) Attach(_, id string, _ *Client, evict func()) Presence {
	r.present.Add(1)
	r.evictions.Store(id, evict)
	return &presence{r}
}

func (r *rig) Epoch(group string) int32 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.epochs[group]
}

// Update passes the members through their JSON.
func (r *rig) Update(_ context.Context, group string, epoch int32, changed []Stored, removed []string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.broken != nil {
		return r.broken
	}
	r.updates++
	r.epochs[group] = epoch
	rows := slices.DeleteFunc(slices.Clone(r.stored[group]), func(s Stored) bool {
		return slices.Contains(removed, s.ID) || slices.ContainsFunc(changed, func(c Stored) bool { return c.ID == s.ID })
	})
	text, err := json.Marshal(append(rows, changed...))
	var read []Stored
	err = errors.Join(err, json.Unmarshal(text, &read))
	r.stored[group] = read
	if len(read) == 0 {
		delete(r.stored, group)
	}
	return err
}

func (r *rig) Subscribed(string, []byte) []string { return nil }

func (r *rig) Match(pattern *regexp.Regexp) []string {
	r.lookups.Add(1)
	return slices.DeleteFunc(slices.Collect(maps.Keys(r.topics)), func(name string) bool { return !pattern.MatchString(name) })
}

func (r *rig) MayConsume(_ string, _ *Client, topic string) bool {
	return !strings.HasSuffix(topic, "secret")
}

func (r *rig) Topic(_ context.Context, _ *Client, name string) (Topic, error) {
	r.lookups.Add(1)
	return r.topics[name], nil
}

func (r *rig) Shards([]string) TopicShards { r.lookups.Add(1); return r.shards }

func (r *rig) Watch() func() bool {
	before := fmt.Sprint(r.shards, r.topics)
	return func() bool { return fmt.Sprint(r.shards, r.topics) != before }
}

func (*rig) KeepPositions(context.Context, string, []Reader) {}

func (r *rig) Paused(string) bool { return r.paused.Load() }

type presence struct{ r *rig }

func (presence) Announce(context.Context, []string) error { return nil }
func (p presence) Close()                                 { p.r.present.Add(-1) }

func (r *rig) restart() {
	if r.Coordinator != nil {
		r.Close()
	}
	r.Coordinator = New(r.t.Context(), r, slog.New(slog.DiscardHandler))
}

func play(t *testing.T, f func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, stored: map[string][]Stored{}, epochs: map[string]int32{}, topics: map[string]Topic{}}
		r.restart()
		f(t, r)
		r.Close()
		require.Zero(t, r.present.Load())
	})
}

// consumer is a member's side.
type consumer struct {
	queues    int
	r         *rig
	ref       Ref
	protocols []string
	joins     chan error
	joined    Joined
}

func (r *rig) consumer(instance string, protocols ...string) *consumer {
	return &consumer{r: r, ref: Ref{Group: "g", InstanceID: instance}, protocols: append(protocols, "range"), joins: make(chan error, 1)}
}

// join begins a join, and returns when it waits or has ended.
func (c *consumer) join(ctx context.Context) *consumer {
	request := &JoinRequest{Group: "g", ProtocolType: "consumer", CanSkip: true, Member: Member{
		ID: c.ref.MemberID, InstanceID: c.ref.InstanceID, SessionTimeout: session, RebalanceTimeout: rebalanceTime, Queues: c.queues,
	}}
	for _, name := range c.protocols {
		request.Protocols = append(request.Protocols, Protocol{name, []byte(name)})
	}
	go func() {
		joined, err := c.r.Join(ctx, request)
		if err == nil {
			c.joined, c.ref.MemberID, c.ref.Generation = joined, joined.MemberID, joined.Generation
		}
		c.joins <- err
	}()
	synctest.Wait()
	return c
}

// sync gives each member its ID as its assignment.
func (c *consumer) sync() (string, error) {
	request := &SyncRequest{Ref: c.ref, Assignments: map[string][]byte{}}
	for _, m := range c.joined.Members {
		request.Assignments[m.ID] = []byte(m.ID)
	}
	synced, err := c.r.Sync(c.r.t.Context(), request)
	return string(synced.Assignment), err
}

// settle completes the joins of members, of which the first leads.
func (r *rig) settle(members ...*consumer) {
	for _, c := range members {
		require.NoError(r.t, <-c.joins)
		require.Equal(r.t, members[0].ref.MemberID, c.joined.Leader)
		assignment, err := c.sync()
		require.NoError(r.t, err)
		require.Equal(r.t, c.ref.MemberID, assignment)
	}
	require.Len(r.t, members[0].joined.Members, len(members))
}

// pair returns two members of a stable group, of which the first leads.
func (r *rig) pair(a, b *consumer) (_, _ *consumer) {
	r.settle(a.join(r.t.Context()))
	b.join(r.t.Context())
	require.Equal(r.t, code.RebalanceInProgress, r.Heartbeat(a.ref))
	r.settle(a.join(r.t.Context()), b)
	return a, b
}

func (r *rig) commit(ref Ref) error {
	return r.Commit(r.t.Context(), ref, func(context.Context, bool) {})
}

func TestACommitEndsWithTheMembersNextCommitAndWithTheTerm(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		delayed := func(ref Ref) context.Context {
			begun := make(chan context.Context)
			go func() {
				_ = r.Commit(t.Context(), ref, func(ctx context.Context, _ bool) { begun <- ctx; <-ctx.Done() })
			}()
			return <-begun
		}
		a, b := r.pair(r.consumer(""), r.consumer(""))
		ofA, ofB, withoutMember := delayed(a.ref), delayed(b.ref), delayed(Ref{Group: "empty", Generation: -1})
		require.NoError(t, r.commit(a.ref))
		require.Equal(t, []error{context.Canceled, nil, nil}, []error{ofA.Err(), ofB.Err(), withoutMember.Err()})
		r.restart()
		synctest.Wait()
		require.Equal(t, []error{context.Canceled, context.Canceled}, []error{ofB.Err(), withoutMember.Err()})
	})
}

// beat keeps members alive for a time.
func (r *rig) beat(d time.Duration, members ...*consumer) {
	for end := time.Now().Add(d); time.Now().Before(end); <-time.After(time.Second) {
		for _, c := range members {
			_ = r.Heartbeat(c.ref)
		}
	}
	synctest.Wait()
}

func TestOnlyTheCurrentGenerationCommits(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		outside := Ref{Group: "g", Generation: -1}
		require.NoError(t, r.commit(outside))
		a, b := r.pair(r.consumer("", "sticky"), r.consumer("", "other", "sticky"))
		require.Equal(t, "sticky", a.joined.Protocol)
		require.EqualValues(t, 1, r.begins.Load())
		require.Equal(t, code.UnknownMemberID, r.commit(outside))
		old := a.ref
		require.NoError(t, r.Leave(b.ref))
		require.NoError(t, r.commit(old), "a member commits before it joins again")
		require.NoError(t, <-a.join(t.Context()).joins)
		require.Equal(t, code.IllegalGeneration, r.commit(old))
		require.Equal(t, code.RebalanceInProgress, r.commit(a.ref))
		require.Equal(t, code.UnknownMemberID, r.commit(b.ref))

		stranger := r.consumer("")
		stranger.protocols = []string{"unheard"}
		require.Equal(t, code.InconsistentGroupProtocol, <-stranger.join(t.Context()).joins)
		r.Evict("g", a.ref.MemberID)
		require.Equal(t, code.UnknownMemberID, r.Heartbeat(a.ref))
		require.Equal(t, Empty, r.Describe("g").State)
		require.Empty(t, r.stored)
		require.Empty(t, r.groups)
	})
}

func TestMembersThatDoNotAnswerAreRemoved(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		a, b := r.pair(r.consumer(""), r.consumer(""))
		r.beat(session+time.Second, a)
		require.Equal(t, code.UnknownMemberID, r.Heartbeat(b.ref))
		r.settle(a.join(t.Context()))

		c := r.consumer("").join(t.Context())
		r.beat(rebalanceTime+time.Second, a) // it lives, and does not join
		r.settle(c)
		require.Equal(t, code.UnknownMemberID, r.Heartbeat(a.ref))

		d := r.consumer("").join(t.Context())
		require.NoError(t, <-c.join(t.Context()).joins)
		require.NoError(t, <-d.joins)
		r.beat(rebalanceTime+time.Second, c, d) // the leader sends no assignment
		require.Equal(t, []error{code.UnknownMemberID, code.RebalanceInProgress}, []error{r.Heartbeat(c.ref), r.Heartbeat(d.ref)})
	})
}

func TestAClientThatLeavesDuringItsFirstJoinIsNoMember(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		a := r.consumer("").join(t.Context())
		r.settle(a)
		ctx, disconnect := context.WithCancel(t.Context())
		ghost := r.consumer("").join(ctx)
		disconnect()
		require.Error(t, <-ghost.joins)
		r.settle(a.join(t.Context()))
	})
}

func TestAStaticMemberRestartsWithoutARebalance(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		a, b := r.pair(r.consumer("a"), r.consumer("b"))
		for _, old := range []*consumer{a, b} {
			again := r.consumer(old.ref.InstanceID).join(t.Context())
			require.NoError(t, <-again.joins)
			require.Equal(t, old.ref.Generation, again.ref.Generation)
			require.Equal(t, old == a, again.joined.SkipAssignment)
			assignment, err := again.sync()
			require.NoError(t, err)
			require.Equal(t, old.ref.MemberID, assignment)
			require.Equal(t, code.FencedInstanceID, r.commit(old.ref))
			r.restart()
			require.NoError(t, r.Heartbeat(again.ref))
		}
		require.NoError(t, r.Leave(Ref{Group: "g", InstanceID: "a"}))
		require.Equal(t, PreparingRebalance, r.Describe("g").State)
	})
}

func TestAStaticMemberThatReturnsToMorePartitionsStartsARebalance(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		r.pair(r.consumer("a"), r.consumer("b"))
		again := r.consumer("a")
		again.queues = 4
		again.join(t.Context())
		require.Equal(t, PreparingRebalance, r.Describe("g").State)
	})
}

func TestANewCoordinatorGoesOnWithAWholeAssignment(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		a, b := r.pair(r.consumer(""), r.consumer(""))
		r.restart()
		require.NoError(t, r.commit(b.ref))
		r.settle(a.join(t.Context()), b.join(t.Context()))

		r.stored["g"] = r.stored["g"][:1]
		r.restart()
		require.Equal(t, []error{code.UnknownMemberID, code.UnknownMemberID}, []error{r.Heartbeat(a.ref), r.Heartbeat(b.ref)})
		require.Empty(t, r.stored)
	})
}

func TestAnAssignmentThatIsNotStoredIsNotHandedOut(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		a := r.consumer("").join(t.Context())
		require.NoError(t, <-a.joins)
		r.broken = code.CoordinatorNotAvailable
		_, err := a.sync()
		require.Equal(t, r.broken, err)
		r.broken = nil
		r.settle(a.join(t.Context()))
	})
}

func TestANewMemberFirstGetsItsID(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		offered := func() *consumer {
			joined, err := r.Join(t.Context(), &JoinRequest{
				Group: "g", ProtocolType: "consumer", AsksForID: true, Member: Member{SessionTimeout: session, Protocols: []Protocol{{Name: "range"}}},
			})
			require.Equal(t, code.MemberIDRequired, err)
			c := r.consumer("")
			c.ref.MemberID = joined.MemberID
			return c
		}
		a, gone, late := offered(), offered(), offered()
		require.Equal(t, Empty, r.Describe("g").State)
		id := a.ref.MemberID
		r.settle(a.join(t.Context()))
		require.Equal(t, id, a.ref.MemberID)
		require.NoError(t, r.Leave(gone.ref))
		r.Evict("g", id)
		require.Equal(t, code.UnknownMemberID, <-a.join(t.Context()).joins, "an ID is used once")
		r.beat(session + time.Second)
		require.Equal(t, code.UnknownMemberID, <-late.join(t.Context()).joins)
		require.Empty(t, r.groups)
		require.Zero(t, r.offers.Load())
	})
}
