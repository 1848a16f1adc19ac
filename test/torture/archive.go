package torture

import (
	"net/http"
	"slices"

	"github.com/metaqio/metaq/internal/usecases/archival"
)

const archiveName = "archive"

func init() {
	register(feature{name: archiveName, rare: true, traits: Expires, setUp: setArchive, operate: tendArchive})
	register(feature{name: "compression", setUp: setCompression, operate: func(a *actor) { _ = a.record(a.operation(""), a.readSpace) }})
}

func (a *actor) set(settings map[string]string) bool {
	return a.until("change settings", func() error { return a.administer(http.MethodPatch, "/settings", settings, nil) })
}

func setCompression(a *actor) bool { return a.set(map[string]string{"compress-after": "2s"}) }

func (a *actor) readSpace() error { return a.administer(http.MethodGet, "/archive", nil, nil) }

// setArchive lets topics be kept for ever. The grace period is short, so that objects of deleted topics and orphans are deleted within a run.
func setArchive(a *actor) bool {
	return a.set(map[string]string{"archive": a.options.Archive, "archive-grace": "20s"})
}

// tendArchive has retention delete segments, disturbs the bucket, and requires that each recorded object is whole.
func tendArchive(a *actor) {
	advanceLogs(a)
	if faults := a.options.BucketFaults; len(faults) > 0 && a.oneIn(2) {
		f := pick(a.random, faults...)
		f.Traits |= SparesNodes
		a.inject(f)
	}
	for r := (archival.VerifyRequest{}); ; {
		var step archival.VerifyStep
		if a.administer(http.MethodPost, "/archive/verify", r, &step) != nil {
			return
		}
		a.inspect(func(c *checker) { c.checkObjects(step) })
		if r.Cursor = step.Next; r.Cursor == "" {
			return
		}
	}
}

// checkObjects excuses only the objects of a topic whose deletion a disaster may have undone.
func (c *checker) checkObjects(step archival.VerifyStep) {
	c.count("archive", noExcuse, Cases{All: max(int(step.Objects)-len(step.Broken), 0)})
	for _, object := range step.Broken {
		undone := slices.ContainsFunc(c.disturbances, func(e *event) bool {
			return e.note == "deletes /topics/"+object.Topic && c.disturbed(e.start, e.end, isDisaster)
		})
		if c.breaks("archive", true, announcedLoss.when(undone)) {
			c.violate("archive", nil, nil, "%+v", object)
		}
	}
}
