package torture

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/usecases/manage"
	wire "github.com/metaqio/metaq/message"
)

// reading is what the auditor has found in a destination.
type reading struct {
	copies map[int][]place // by the number of the message
	starts []place
}

// shardReading is a [shardAudit] of a destination.
type shardReading struct {
	reading
	removal  *event
	complete time.Duration
	unused   bool // the destination has no queues there
}

// auditDestinations comes before the audit of the source, which therefore finds the original of each copy.
func (a *actor) auditDestinations() error {
	for _, d := range a.topic.destinations {
		found, err := a.readDestination(a.ctx, d, "")
		if err != nil {
			return err
		}
		a.locked(func() { d.audit = found })
	}
	return nil
}

// readDestination reads one shard, or all for "".
func (a *actor) readDestination(ctx context.Context, d *destination, shard string) (found reading, err error) {
	found.copies = map[int][]place{}
	found.starts, err = a.readQueues(ctx, d.name, shard, func(gaps int) bool { return gaps == 0 }, func(stored *admin.Message, at place) {
		m := a.identify(stored.Body, stored.Properties[paddingProperty])
		if m == nil || !a.belongs(m) {
			return
		}
		if stored.Properties[wire.PropertyBinding] == "" {
			a.fail("body", m, "the copy of %s at %s of %s names no binding", m, at, d.name)
		}
		found.copies[m.number] = append(found.copies[m.number], at)
	})
	return found, err
}

// auditDestinationShard reads the shard that an operator tries to remove, if there is one.
func (a *actor) auditDestinationShard(ctx context.Context, d *destination) {
	var s *shardReading
	var shard string
	a.locked(func() {
		if a.removal == nil {
			return
		}
		if n := len(d.removals); n == 0 || d.removals[n-1].removal != a.removal {
			d.removals = append(d.removals, &shardReading{removal: a.removal})
		}
		s, shard = d.removals[len(d.removals)-1], a.removal.place.shard
	})
	if s == nil {
		return
	}
	began := a.now()
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	found, err := a.readDestination(ctx, d, shard)
	a.locked(func() {
		if prepared := s.removal.outcome == ""; err == nil || prepared {
			s.unused = errors.Is(err, errNoQueue)
		}
		if err == nil && a.removal == s.removal && !a.disturbances.where(ofKind(fault)).where(mayDeposeLeader).overlaps(began-reactionTime, forever) {
			s.reading, s.complete = found, began
		}
	})
	// Messages that no group has consumed would hold up the removal. The next round repeats the request.
	_ = a.administer(http.MethodPost, "/groups/"+d.name+"/reset", manage.Reset{Topic: d.name, To: "latest"}, nil)
}

// dropped returns the readings of the shards that may be gone, because the latest audit has found none of their copies.
func (d *destination) dropped() []*shardReading {
	return slices.DeleteFunc(slices.Clone(d.removals), func(s *shardReading) bool {
		for number, places := range s.copies {
			if slices.Contains(d.audit.copies[number], places[0]) {
				return true
			}
		}
		return s.unused
	})
}
