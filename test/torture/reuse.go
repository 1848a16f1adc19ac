package torture

import "time"

const reuseName, reusedTopic = "reuse names", "reused"

func init() {
	register(feature{name: reuseName, operate: reuseNames})
}

// reuseNames plays a short-lived topic, and deletes it with its groups. As the manual advises, it stops the members first.
func reuseNames(a *actor) {
	if t := a.newTopic(reusedTopic); t.playFor(a.load, 10*time.Second+a.upTo(20*time.Second)) {
		a.deleteTopic(t)
	}
}
