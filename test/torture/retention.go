package torture

import (
	"fmt"
	"net/http"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

const (
	ballastTopic     = "ballast"
	ballastBytes     = 16 << 10
	retainedSegments = 4
)

func init() {
	register(feature{name: "retention", rare: true, traits: Expires, operate: advanceLogs})
}

// advanceLogs limits the size of the logs, and fills some segments. Old messages are deleted, and a node that is away needs a snapshot.
func advanceLogs(a *actor) {
	status, known := a.awaitStatus()
	limit := map[string]string{"retention-bytes": fmt.Sprint(retainedSegments * a.options.SegmentBytes)}
	if !known || !a.complete(a.operation(""), func() error { return a.administer(http.MethodPatch, "/settings", limit, nil) }) ||
		!a.create("/topics", ballastTopic, manage.NewTopic{Name: ballastTopic}) {
		return
	}
	e := a.begin(a.operation("fills the logs"))
	start, filler := a.now(), client.Message{Topic: ballastTopic, Body: make([]byte, ballastBytes)}
	producer := a.classicProducer(client.Compress(client.NoCompression, 0))
	for range (1 + a.below(retainedSegments)) * len(status.Shards) * a.options.SegmentBytes / ballastBytes {
		ctx, cancel := a.call()
		_, err := producer.Send(ctx, new(filler))
		// A salvage needs all that lies behind the fork.
		cancel()
		if err != nil && a.now() > start+operationPause || a.struck(start) {
			break
		}
	}
	a.finish(e, result{outcome: succeeded})
	a.deleteTopic(&topic{name: ballastTopic}) // its messages would keep a shard from being removed
}
