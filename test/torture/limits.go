package torture

import (
	"net/http"

	"github.com/metaqio/metaq/internal/base/period"
)

func init() {
	register(feature{name: "limits", manage: limitTemporarily})
}

// limitTemporarily slows the topic or a group, or holds a group with its breaker. No promise but the order of asynchronous sends depends on that.
func limitTemporarily(a *actor) {
	g := pick(a.random, a.topic.groups...)
	limit := map[string]int{"messages": 1 + a.below(5)}
	path := pick(a.random, "/limits/topic/"+a.topic.name, "/limits/group/"+g.name, "")
	set := func() error { return a.administer(http.MethodPatch, path, limit, nil) }
	lift := func() error { return a.administer(http.MethodDelete, path, nil, nil) }
	if path == "" {
		path = g.path() + "/breaker"
		set = func() error { return a.administer(http.MethodPost, path+"/open", nil, nil) }
		lift = func() error { return a.administer(http.MethodPost, path+"/close", nil, nil) }
	}
	a.interrupt(a.operation(path), path, set, lift)
}

// interrupt records an operation that sets something, and lifts it after a while.
func (a *actor) interrupt(e *event, path string, set, lift func() error) {
	_ = a.record(e, func() error { // until reports a failure
		if a.until("set "+path, set) {
			period.Sleep(a.load, a.upTo(operationPause))
			if a.until("lift "+path, lift) {
				return nil
			}
		}
		return errPending
	})
}
