package torture

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/tools/importer"
	"github.com/metaqio/metaq/internal/tools/importer/source"
	classic "github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/imports"
)

// The source of an import is a single MetaQ server. It lacks the settings by which a switch fences Apache's brokers, so its clients stop first.

const importName, importedTopic, importedShard = "import", "imported", "legacy"

// abandonment is the note of the operation that gives an import up.
const abandonment = "is abandoned"

// importLoad is how long the topic is loaded on each side.
const importLoad = 8 * time.Second

func init() {
	register(feature{
		name: importName, rare: true, traits: Exclusive | MovesShards | MovesKeys | NeedsData, prepare: loadSource, change: importServer, conclude: loadImported,
	})
}

// migration is a topic on its way from another server.
type migration struct {
	topic      *topic
	stopSource func()
}

// loadSource gives a new server a topic with offsets, retries and dead letters.
func loadSource(a *actor) bool {
	status, known := a.awaitStatus()
	if !known || len(status.Shards) >= maxShards || slices.ContainsFunc(status.Shards, func(s health.ShardStatus) bool { return s.Name == importedShard }) {
		return false
	}
	g := stateOf[migration](a)
	g.topic = a.newTopic(importedTopic)
	g.topic.features = slices.DeleteFunc(g.topic.features, func(f *feature) bool { return f.manage != nil })
	g.topic.server, g.stopSource = a.cluster.StartServer(importedShard)
	return a.newActor(a.name, nil, g.topic).addService(application, "*") && g.topic.playFor(a.ctx, importLoad)
}

// importServer follows the source while a backlog grows there. It may give up once, and begin again.
func importServer(a *actor) {
	g := stateOf[migration](a)
	defer g.stopSource()
	im := &importer.Importer{
		Source: source.New(source.Options{
			Nameservers: []string{g.topic.server}, Credentials: classic.Credentials{AccessKey: administrator, SecretKey: userSecret}, Timeout: callTime, Dial: a.dial,
		}),
		Target: anyNodeAPI{a}, Say: a.log, Progress: func(string, importing.Progress) {},
	}
	defer im.Source.Close()
	load, stop := context.WithCancel(a.ctx)
	var sending sync.WaitGroup
	sending.Go(func() {
		sender := a.newActor("backlog", featureNamed(plainName), g.topic)
		defer sender.close()
		sender.repeat(load, sendPause/4, sender.feature.produce)
	})
	_ = a.record(a.operation(""), func() error { // until reports a failure
		if a.follow(im) && a.oneIn(2) {
			a.abandonImport(im)
		}
		stop()
		sending.Wait()
		if !a.follow(im) || !a.switchImport(im) || !a.endImport(im, "/finish") {
			return errPending
		}
		return nil
	})
	g.topic.server = ""
}

func (a *actor) follow(im *importer.Importer) bool {
	return a.until("follow the source", func() error {
		ctx, cancel := context.WithTimeout(a.ctx, commandTime)
		defer cancel()
		plan, err := im.Check(ctx)
		if err != nil {
			return err
		}
		if err := plan.Err(); err != nil {
			return err
		}
		return im.Follow(ctx, plan, true)
	})
}

// switchImport verifies the copy, and opens the shard.
func (a *actor) switchImport(im *importer.Importer) bool {
	done := a.until("verify the import", func() error {
		selected, err := importer.Select(a.ctx, im.Target, importedShard)
		if err != nil {
			return err
		}
		report, err := im.Verify(a.ctx, selected)
		if err == nil && a.breaks("import", len(report.Differences) > 0, noExcuse) {
			a.fail("import", nil, "the copy differs: %q", report.Differences)
		}
		return err
	})
	for _, phase := range []importing.Phase{importing.Switching, importing.Sweeping, importing.Moved} {
		done = done && a.until(fmt.Sprint("reach the phase ", phase), func() error {
			return im.Target.Do(a.ctx, http.MethodPatch, importer.Path(importedShard, ""), imports.ImportChange{Phase: phase}, nil)
		})
	}
	return done
}

// abandonImport removes the shard, on which topics may have been created meanwhile.
func (a *actor) abandonImport(im *importer.Importer) {
	e := a.begin(a.operation(abandonment))
	if a.endImport(im, "/abandon") {
		a.finish(e, result{outcome: succeeded})
	}
}

func (a *actor) endImport(im *importer.Importer, route string) bool {
	return a.until("end the import by "+route, func() error {
		err := im.Target.Do(a.ctx, http.MethodPost, importer.Path(importedShard, route), nil, nil)
		return ignoreStatus(err, http.StatusNotFound)
	})
}

// loadImported has the groups go on at their offsets in the cluster.
func loadImported(a *actor) {
	if t := stateOf[migration](a).topic; t.playFor(a.ctx, importLoad) {
		a.deleteTopic(t)
	}
}
