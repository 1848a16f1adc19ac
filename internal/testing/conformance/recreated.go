package conformance

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
)

// remakeTopic deletes the topic T, and makes it again with one queue of so many messages.
func (r *rig) remakeTopic(messages int) {
	r.deleteTopic("T")
	r.makeTopic("T", 1)
	r.client().fill("T", 0, messages, "new")
}

func (s suite) TestAMemberSkipsNothingOfATopicThatWasMadeAgain(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	c.fill("T", 0, 5, "old")
	c.join("c1", "G", "T")
	requirePulled(t, c.pull("G", "T", 0, 0, asMember(1)), pulling.Found, 5, 0, 5)

	r.remakeTopic(8)
	c.commit("G", "T", 0, 5)
	require.EqualValues(t, 8, r.admin().Backlog("G", "T")[0].Messages, "the commit is of the former topic")
	for range 2 { // the answer may be lost
		requirePulled(t, c.pull("G", "T", 0, 5, asMember(1)), pulling.OffsetReset, 0, 0, 8)
	}
	requirePulled(t, c.pull("G", "T", 0, 0, asMember(1)), pulling.Found, 8, 0, 8)
	requirePulled(t, c.pull("G", "T", 0, 8, asMember(1)), pulling.OffsetOverflowOne, 8, 0, 8)
	c.commit("G", "T", 0, 8)
	c.requireCommitted("G", "T", 0, 8)
}

func (s suite) TestTheProgressOfABroadcastMemberEndsWithItsTopic(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	r.broadcastGroup("G", map[string]string{"broadcast.progress": "server"})
	c.fill("T", 0, 5, "old")
	c.joinBroadcast("c1", "G", "T")
	requirePulled(t, c.pullBroadcast("G", "T", 4), pulling.Found, 5, 0, 5)

	r.remakeTopic(8)
	require.EqualValues(t, -1, r.admin().Backlog("G@c1", "T")[0].Offset)
	requirePulled(t, c.pullBroadcast("G", "T", 5), pulling.OffsetReset, 0, 0, 8)
	r.restart() // a single server stores the progress that it has tracked
	require.Empty(t, r.admin().Offsets())
}
