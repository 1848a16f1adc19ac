package conformance

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
)

// These scenarios have a member whose position is out of date, and a leader that may not remember why.

// member connects a member of group G that subscribes topic T.
func (r *rig) member(id string) *client {
	c := r.client()
	c.join(id, "G", "T")
	return c
}

// nextLeader changes the leader when all that the last one was told is stored.
func (r *rig) nextLeader() {
	r.makeGroup("Barrier", nil)
	r.changeLeader()
}

func (s suite) TestAChangedSubscriptionGoesOnAtItsOwnOffset(t *testing.T) {
	for _, leaderChanges := range []bool{false, true} {
		r, _ := s.start(t, options{})
		ahead, behind := r.subscriber("c1", "a"), r.subscriber("c2", "b")
		r.makeTopic("T", 1)
		ahead.tagged("a", "b", "a", "b")
		behind.commit("G", "T", 0, 0)
		require.Equal(t, []string{"a", "a"}, ahead.gets("T", 0))
		ahead.commit("G", "T", 0, 4)
		if leaderChanges {
			r.nextLeader()
			ahead = r.client()
		}
		ahead.beat("c1", consumer("G", subscription("T", "b", 2)))
		for range 3 { // answers are lost
			requirePulled(t, ahead.pull("G", "T", 0, 4, asMember(2), committing(4)), pulling.OffsetReset, 0, 0, 4)
			require.Equal(t, pulling.CommitLate, ahead.commit("G", "T", 0, 4))
		}
		ahead.requireCommitted("G", "T", 0, 0)
		require.Equal(t, []string{"b", "b"}, ahead.gets("T", 0))
	}
}

func (s suite) TestAResetOrSeekOutlastsTheLeader(t *testing.T) {
	for _, seeks := range []bool{false, true} {
		r, old, next := s.twoMembers(t)
		old.pull("G", "T", 0, 0, asMember(1))
		old.commit("G", "T", 0, 8)
		next.pull("G", "T", 0, 8, asMember(1), committing(8))
		if seeks {
			next.commit("G", "T", 0, 2)
		} else {
			require.NoError(t, r.reset("G", "T", 0, 2))
			requirePulled(t, next.pull("G", "T", 0, 10, asMember(1)), pulling.OffsetReset, 2, 0, 10)
		}
		next.pull("G", "T", 0, 2, asMember(1), atMost(3))
		for range 3 {
			requirePulled(t, old.pull("G", "T", 0, 10, asMember(1), committing(9)), pulling.OffsetReset, 2, 0, 10)
		}

		r.nextLeader()
		old = r.client() // it has sent no heartbeat yet
		old.pull("G", "T", 0, 10, committing(9))
		require.Equal(t, pulling.CommitUnknown, old.commit("G", "T", 0, 9))
		old.join("c1", "G", "T")
		require.Equal(t, pulling.CommitLate, old.commit("G", "T", 0, 9))
		requirePulled(t, old.pull("G", "T", 0, 10, asMember(1), committing(9)), pulling.OffsetReset, 2, 0, 10)
		old.requireCommitted("G", "T", 0, 2)

		next = r.member("c2") // it has followed, and is not disturbed
		requirePulled(t, next.pull("G", "T", 0, 5, asMember(1), committing(4)), pulling.Found, 10, 0, 10)
		next.requireCommitted("G", "T", 0, 4)
	}
}

func (s suite) TestAPullFromBeforeASeekCommitsNothing(t *testing.T) {
	_, c, _ := s.twoMembers(t)
	c.pull("G", "T", 0, 0, asMember(1), atMost(8))
	c.commit("G", "T", 0, 8)
	c.commit("G", "T", 0, 2)
	c.pull("G", "T", 0, 8, asMember(1), committing(8))
	c.requireCommitted("G", "T", 0, 2)
}

func (s suite) TestAMemberThatIsOnlySlowerSendsNobodyBack(t *testing.T) {
	_, fast, slow := s.twoMembers(t)
	fast.pull("G", "T", 0, 0, asMember(1), atMost(8))
	slow.pull("G", "T", 0, 0, asMember(1), committing(0), atMost(2))
	fast.commit("G", "T", 0, 6)
	slow.commit("G", "T", 0, 1)
	requirePulled(t, fast.pull("G", "T", 0, 8, asMember(1), committing(7)), pulling.Found, 10, 0, 10)
}
