package export

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/objectstore"
)

// openTarget reads or creates the manifest, and checks that the options fit it.
func (e *Exporter) openTarget(ctx context.Context, route admin.Route) error {
	m := &e.manifest
	err := getJSON(ctx, e.location, manifestName, m)
	if errors.Is(err, fs.ErrNotExist) {
		if err = e.createManifest(ctx, route); err == nil {
			err = getJSON(ctx, e.location, manifestName, m) // another exporter may have been first
		}
	}
	switch {
	case err != nil:
		return err
	case m.Format != format:
		return fmt.Errorf("%s has an export of format %d, but this release knows only %d: upgrade it", e.location, m.Format, format)
	case m.Topic != e.Topic || m.Filter != e.Filter:
		return fmt.Errorf("%s has an export of topic %s with the filter %q: give the same, or export to a new place", e.location, m.Topic, m.Filter)
	case !e.From.IsZero() && e.From.Before(m.From):
		return fmt.Errorf("the export in %s begins at %s, and cannot get earlier messages: export to a new place", e.location, m.From.Format(time.RFC3339))
	case e.From.After(m.From):
		e.warn("the export in %s goes on where it has stopped; the time to begin with counts only in its first run", e.location)
	}
	switch err := createJSON(ctx, e.location, manifestName, m); {
	case err == nil:
		e.warn("%s ignores conditional writes (If-None-Match): never run two exporters into it at once", e.location)
	case !errors.Is(err, fs.ErrExist):
		return err
	}
	return nil
}

func (e *Exporter) createManifest(ctx context.Context, route admin.Route) error {
	for file, err := range e.location.Walk(ctx) {
		if err != nil {
			return err
		}
		if Hidden(file.Name) && !strings.HasPrefix(file.Name, stateDir+"/plans/") {
			continue
		}
		if begun, err := e.location.Has(ctx, manifestName); err != nil || begun {
			return err
		}
		return fmt.Errorf("%s has other files, such as %s, and no %s: export to an empty folder or prefix", e.location, file.Name, manifestName)
	}
	oldest := e.Now()
	for _, q := range route.ReadQueues() {
		first, end, err := e.client.Bounds(ctx, q)
		if err != nil {
			return err
		}
		stored, _, err := e.storeTime(ctx, q, first, end)
		if err != nil {
			return err
		}
		if stored != 0 && stored < oldest.UnixMilli() {
			oldest = time.UnixMilli(stored)
		}
	}
	m := manifest{Format: format, Topic: e.Topic, Filter: e.Filter, From: e.From.UTC(), First: hourOf(latest(oldest, e.From))}
	return ignoreExist(createJSON(ctx, e.location, manifestName, m))
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func earliest(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

func ignoreExist(err error) error {
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// register makes the shards those of the route and of the target. A broker that is down drops out of the route, and hours have to wait for it.
func (e *Exporter) register(ctx context.Context, route admin.Route) error {
	files, err := e.location.List(ctx, shardsDir)
	if err != nil {
		return err
	}
	shards := map[string]*shard{}
	for _, file := range files {
		if name, err := url.QueryUnescape(path.Base(file.Name)); err == nil && !strings.HasPrefix(path.Base(file.Name), ".") {
			shards[name] = e.shardNamed(name)
		}
	}
	for _, b := range route.Brokers {
		if shards[b.Name] == nil {
			if err := e.location.Put(ctx, shardsDir+"/"+safeName(b.Name), nil); err != nil {
				return err
			}
			shards[b.Name] = e.shardNamed(b.Name)
		}
	}
	for name, s := range shards {
		s.queues = slices.DeleteFunc(route.ReadQueues(), func(q admin.Queue) bool { return q.Broker != name })
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.shards = shards
	return nil
}

func (e *Exporter) shardNamed(name string) *shard {
	if s := e.shards[name]; s != nil {
		return s
	}
	return &shard{Exporter: e, name: name, sequence: -1}
}

// firstOpenHour reads the watermark.
func (e *Exporter) firstOpenHour(ctx context.Context) (time.Time, error) {
	stored := watermark{e.manifest.First}
	if err := getJSON(ctx, e.location, watermarkName, &stored); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return time.Time{}, err
	}
	return stored.Until, nil
}

// closeHours marks an hour as complete once all shards have moved past it.
func (e *Exporter) closeHours(ctx context.Context) error {
	route, err := e.client.Route(ctx, e.Topic) // a shard that was added during the pass may have messages of those hours
	if err == nil {
		err = e.register(ctx, route)
	}
	if err != nil {
		return err
	}
	hour, err := e.firstOpenHour(ctx)
	if err != nil {
		return err
	}
	defer e.update(func(s *Status) { s.CompleteUntil = hour }) // reads hour at the end
	for ; e.allHaveLeft(hour); hour = hour.Add(time.Hour) {
		if err := e.closeHour(ctx, hour); err != nil {
			return err
		}
	}
	_, err = e.inspect(ctx, hour, false)
	return err
}

func (e *Exporter) allHaveLeft(hour time.Time) bool {
	for _, s := range e.shards {
		if !s.plan.Hour.After(hour) {
			return false
		}
	}
	return len(e.shards) > 0
}

func (e *Exporter) closeHour(ctx context.Context, hour time.Time) error {
	lost, err := e.inspect(ctx, hour, true)
	switch {
	case err != nil:
	case lost:
		e.warn("%s gets no %s: its files %s… name the messages that it may lack", hourDir(hour), successName, lostPrefix)
	default:
		err = ignoreExist(objectstore.PutNew(ctx, e.location, hourDir(hour)+"/"+successName, nil))
	}
	if err != nil {
		return err
	}
	content, err := json.Marshal(watermark{hour.Add(time.Hour)})
	if err != nil {
		return err
	}
	return e.location.Put(ctx, watermarkName, content)
}

// inspect refuses foreign files in an hour, which readers would take for messages, and deletes the drafts that killed exporters have left.
func (e *Exporter) inspect(ctx context.Context, hour time.Time, closing bool) (lost bool, err error) {
	files, err := e.location.List(ctx, hourDir(hour))
	if err != nil {
		return false, err
	}
	for _, file := range files {
		base := path.Base(file.Name)
		final, draft := objectstore.Unfinished(file.Name)
		switch {
		case draft && (closing && ownFile.MatchString(final) || slices.ContainsFunc(files, func(f objectstore.File) bool { return f.Name == final })):
			if err := e.location.Delete(ctx, file.Name); err != nil {
				return false, err
			}
		case strings.HasPrefix(base, lostPrefix):
			lost = true
		case !Hidden(base) && !ownFile.MatchString(base):
			return false, e.foreign(file.Name)
		}
	}
	return lost, nil
}

func (e *Exporter) foreign(name string) error {
	return fmt.Errorf("%s in %s is not of this export, and readers would take it for messages: move it away", name, e.location)
}
