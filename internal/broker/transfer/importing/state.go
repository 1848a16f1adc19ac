package importing

import (
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/config"
)

// Imports is the control shard's table of imports, by shard. Part of the on-disk format.
const Imports = records.Table[Import]("imports")

// Phase says how far an import is.
type Phase string

// The phases, in their order.
const (
	Following Phase = "following" // the source serves the clients
	Switching Phase = "switching" // the source gives consumers nothing any more
	Sweeping  Phase = "sweeping"  // the shard serves; late arrivals are taken over
	Moved     Phase = "moved"     // the source is not needed any more
)

var phases = []Phase{Following, Switching, Sweeping, Moved}

// Precedes reports whether a phase comes directly before another one.
func (p Phase) Precedes(next Phase) bool {
	return slices.Index(phases, p)+1 == slices.Index(phases, next)
}

// Serves reports whether the shard serves clients in this phase, so that the import can no longer be undone.
func (p Phase) Serves() bool { return p == Sweeping || p == Moved }

// Source is the broker that a shard is imported from.
type Source struct {
	Shard       string   `json:"shard" minLength:"1" maxLength:"127" doc:"The broker's name, and so the shard's."`
	Nameservers []string `json:"nameservers" minItems:"1" maxItems:"32" doc:"The source's. The shard registers there from the switch on."`
	Cluster     string   `json:"cluster" minLength:"1" maxLength:"127" doc:"The name of the source's cluster."`
	Address     string   `json:"address" minLength:"1" maxLength:"300" doc:"Of the broker's master."`
	Without     []string `json:"without,omitempty" doc:"Topics that stay behind."`
}

// Progress is what the importer reports.
type Progress struct {
	Messages int64  `json:"messages" doc:"That the source has."`
	Lag      int64  `json:"lag" doc:"Of those, how many are still to be copied."`
	Expired  int64  `json:"expired,omitempty" doc:"Messages that the source deleted before they were copied."`
	Adopted  int64  `json:"adopted,omitempty" doc:"Late arrivals, delayed messages and open transactions that were taken over after the switch."`
	Problem  string `json:"problem,omitempty" maxLength:"2000" doc:"Why the importer does not get on."`
}

// Import is the stored state of the import into one shard.
type Import struct {
	Source
	Phase    Phase     `json:"phase" enum:"following,switching,sweeping,moved"`
	Made     bool      `json:"made,omitempty" doc:"The import has added the shard. Otherwise it has taken over an empty one."`
	Held     []string  `json:"held,omitempty" doc:"Ordered topics that take no sends until the source refuses them too; * stands for all."`
	Begun    time.Time `json:"begun"`
	Switched time.Time `json:"switched,omitzero"`
	Reported time.Time `json:"reported" doc:"When the importer last reported progress without a problem."`
	Progress Progress  `json:"progress"`
}

// Blocked returns the requests that the shard currently blocks because of the import, or nil if it blocks none.
func (i *Import) Blocked() *config.WriteBlock {
	if i.Phase.Serves() && len(i.Held) == 0 {
		return nil
	}
	return &config.WriteBlock{All: !i.Phase.Serves(), Topics: i.Held}
}

// Silence returns how long the importer has reported no progress. It is 0 once the importer is no longer needed.
func (i *Import) Silence(now time.Time) time.Duration {
	if i.Phase == Moved {
		return 0
	}
	return max(now.Sub(i.Reported), 0)
}
