package coordinator

import (
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// A fetch names no group, so a group is paused by taking the partitions from its members. The members of a standard assignor get empty
// assignments. Other assignors, such as that of Kafka Streams, fail if an assignment lacks their own data. Their members wait in a
// rebalance instead. In the consumer protocol, the members get empty targets.

// ConsumerProtocol is the protocol type of groups that assign partitions.
const ConsumerProtocol = "consumer"

// resumeCheck is the interval at which a group with delayed joins checks whether it is still paused.
const resumeCheck = time.Second

// standardAssignors need no data of their own in an assignment. The last two are those of kafka-go and KafkaJS.
var standardAssignors = []string{"range", "roundrobin", "sticky", "cooperative-sticky", "rack-affinity", "RoundRobinAssigner"}

// emptyAssignment has version 0, no topics and no user data.
var emptyAssignment = make([]byte, 2+4+4)

// Reader is a member that may have positions in its topics.
type Reader struct {
	Client
	Topics []string
	Age    time.Duration // it has begun no partition earlier
}

// isPaused has the members' positions kept before it first reports a pause.
func (g *group) isPaused() bool {
	paused := g.protocolType == ConsumerProtocol && g.c.backend.Paused(g.name)
	if paused && !g.positionsKept && len(g.members) > 0 {
		var readers []Reader
		for _, m := range g.members {
			readers = append(readers, Reader{m.Client, g.subscribed(m)(), time.Since(m.joined)})
		}
		g.c.backend.KeepPositions(g.c.life, g.name, readers)
	}
	g.positionsKept = paused && len(g.members) > 0
	return paused
}

// followPause begins a rebalance if the group was paused or resumed since its last assignment.
func (g *group) followPause() {
	if g.state == Stable && g.isPaused() != g.emptied {
		g.rebalance("the group was held or resumed")
	}
}

// mustEmpty reports whether the members of this generation get empty assignments.
func (g *group) mustEmpty() bool {
	return g.isPaused() && slices.Contains(standardAssignors, g.protocol)
}

// mustDelayJoins reports whether the next generation, with an assignor, has to wait until the group is resumed.
func (g *group) mustDelayJoins(assignor string) bool {
	return g.isPaused() && !slices.Contains(standardAssignors, assignor)
}

// delayJoins evicts the members that have partitions, because a cooperative member goes on reading during a rebalance. They join again without any.
func (g *group) delayJoins() {
	for _, m := range g.members {
		if len(m.Assignment) > 0 {
			g.remove(m, code.UnknownMemberID)
		}
	}
	if len(g.members) == 0 {
		g.afterRemoval("")
		return
	}
	g.after(&g.deadline, resumeCheck, g.endJoins)
}
