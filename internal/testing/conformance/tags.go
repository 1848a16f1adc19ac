package conformance

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

func (s suite) TestAStrictTopicRefusesAmbiguousTags(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true})
	c.mustSend("T", 0, "earlier", props("TAGS", "A B", "DELAY", "1"))
	r.makeWith("T", 1, "+tag.policy=strict")
	for _, tag := range []string{"A||B", "A B", "A ", "*"} {
		for _, properties := range []string{props("TAGS", tag), props("TAGS", tag, "DELAY", "1"), props("TAGS", tag, "TRAN_MSG", "true", "PGROUP", "P")} {
			requireRefused(t, c.send("T", 0, "x", properties).err, refusal.MessageIllegal, "tag.policy=strict", tag)
		}
		members := batch(batchMember{0, "x", props("TAGS", "A")}, batchMember{0, "x", props("TAGS", tag)})
		requireRefused(t, c.send("T", 0, members, "", asBatch).err, refusal.MessageIllegal, "tag.policy=strict", tag)
	}
	c.mustSend("T", 0, "tagged", props("TAGS", "A|B"))
	c.mustSend("T", 0, "untagged", "")

	r.pass(2 * time.Second)
	require.NoError(t, c.sendBack("G", c.await("T", 0, 2).Position, 1), "a message that was accepted is delivered and retried")
	r.pass(2 * time.Second)
	require.Equal(t, "A B", properties(c.await("%RETRY%G", 0, 0))["TAGS"])

	r.makeWith("T", 1, "+tag.policy=lenient")
	c.mustSend("T", 0, "later", props("TAGS", "A||B"))
	require.Equal(t, []string{"tagged", "untagged", "earlier", "later"}, bodies(c.read("T", 0, 0)))
}
