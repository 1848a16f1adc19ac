package torture

import (
	"context"
	"net/http"
	"time"
)

func init() {
	register(feature{name: "reuse names", operate: reuseNames})
}

// reuseNames plays a short-lived topic, and deletes it with its groups. As the manual advises, it stops the members first.
func reuseNames(a *actor) {
	load, stop := context.WithTimeout(a.load, 10*time.Second+a.upTo(20*time.Second))
	defer stop()
	t := a.newTopic("reused")
	if !t.play(load) {
		return
	}
	paths := []string{t.path()}
	for _, g := range t.groups {
		paths = append(paths, g.path()+"?topics=true")
	}
	for _, path := range paths {
		a.complete(a.operation("deletes "+path), func() error {
			return ignoreStatus(a.administer(http.MethodDelete, path, nil, nil), http.StatusNotFound)
		})
	}
}
