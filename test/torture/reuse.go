package torture

import (
	"slices"
	"time"
)

const reuseName, reusedTopic = "reuse names", "reused"

// minAttemptTimeout is less than any client waits for an answer. A send that succeeds sooner has left no attempt waiting in a node.
const minAttemptTimeout = time.Second

func init() {
	register(feature{name: reuseName, operate: reuseNames})
}

// reuseNames plays a short-lived topic, and deletes it with its groups. As the manual advises, it stops the members first.
func reuseNames(a *actor) {
	t, former := a.newTopic(reusedTopic), stateOf[[]*message](a)
	if !t.playFor(a.load, 10*time.Second+a.upTo(20*time.Second)) {
		return
	}
	a.inspect(func(c *checker) { // the topic's audits have looked for these
		for _, m := range *former {
			c.breaks("incarnation", false, c.arrivesLate(m, t.born))
		}
		*former = t.messages
	})
	a.deleteTopic(t)
}

// arrivesLate reports whether a send without an answer may reach a topic that was created after a time.
func (c *checker) arrivesLate(m *message, created time.Duration) excuse {
	return lateRequest.when(slices.ContainsFunc(m.find(sent, nil), func(e *event) bool {
		isPrompt := e.outcome == succeeded && e.end-e.start < minAttemptTimeout
		return !isPrompt && c.hasUnansweredAttempt(e) && c.outages.afterGap(e.end, reactionTime) >= created
	}))
}

// checkStranger judges a message of another topic that a client has found in this one.
func (c *checker) checkStranger(m *message) {
	if c.breaks("incarnation", true, c.arrivesLate(m, c.topic.born).when(m.topic.name == c.topic.name)) {
		c.violate("incarnation", nil, []*message{m}, "%s is found in %s", m, c.topic)
	}
}
