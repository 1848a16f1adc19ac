package torture

import (
	"net/http"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/usecases/access"
)

// ruleDelay is how long the copies of a rule may take to reach all nodes of a healthy cluster.
const ruleDelay = 2 * time.Second

func init() {
	register(feature{name: "change rules", protocols: allProtocols, manage: changeRule})
}

// changeRule denies a guest the topic, or allows it again, and then sends as that guest. The guest may never consume: it has no rule for a group.
func changeRule(a *actor) {
	resource := "Topic:" + a.topic.name
	if guest := "guest-" + a.topic.name; a.user != guest {
		if !a.addService(guest, resource) {
			return
		}
		a.user = guest
	}
	decision := pick(a.random, "Allow", "Deny")
	rules := map[string]any{"rules": []access.Rule{{Resource: resource, Actions: []string{"Pub", "Sub"}, Decision: decision}}}
	e := a.operation(decision)
	if !a.complete(e, func() error { return a.administer(http.MethodPost, "/users/"+a.user+"/rules", rules, nil) }) || !period.Sleep(a.ctx, ruleDelay) {
		return
	}
	for range 3 {
		m := a.newMessage(nil)
		passed := a.send(a.protocol(), m).outcome == succeeded
		var excused bool // a node that misses a change goes on with the rules that it has
		a.locked(func() { excused = a.disturbed(e.start-aftermath, a.now(), affectsNodes) })
		if passed && decision == "Deny" && !excused {
			a.fail("rules", m, "%s has sent %s against its rule", a.user, m)
		}
	}
	ctx, cancel := a.call()
	defer cancel()
	g := pick(a.random, a.topic.groups...)
	if a.api().Do(ctx, http.MethodPost, a.topic.path()+"/receive?group="+g.name, nil, nil) == nil {
		a.fail("rules", nil, "%s has received for %s without a rule", a.user, g.name)
	}
}
