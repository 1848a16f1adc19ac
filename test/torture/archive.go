package torture

import (
	"net/http"

	"github.com/metaqio/metaq/internal/usecases/manage"
)

const archiveName = "archive"

func init() {
	register(feature{name: archiveName, rare: true, recent: true, traits: Expires, setUp: setArchive, operate: tendArchive})
	register(feature{name: "compression", recent: true, setUp: setCompression, operate: func(a *actor) { _ = a.record(a.operation(""), a.readSpace) }})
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
		a.inject(pick(a.random, faults...))
	}
	for r := (manage.VerifyRequest{}); ; {
		var step manage.VerifyStep
		if a.administer(http.MethodPost, "/archive/verify", r, &step) != nil {
			return
		}
		if len(step.Broken) > 0 && !a.struck(0) { // a disaster may undo the deletion of a topic
			a.fail("archive", nil, "%+v", step.Broken[0])
		}
		if r.Cursor = step.Next; r.Cursor == "" {
			return
		}
	}
}
