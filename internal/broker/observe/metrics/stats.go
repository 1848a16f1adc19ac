package metrics

import (
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/stats"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// Stats are what the broker counts, besides its shard.
type Stats struct {
	Sends, SendBytes         stats.Counter // messages accepted
	Pulled, PulledBytes      stats.Counter // messages handed out
	Pulls, EmptyPulls        stats.Counter
	ColdPulls                stats.Counter
	PullTime                 stats.Histogram                // from reading a pull to its answer, without waiting for messages
	Refused                  stats.Counter                  // sends
	LastRefused              atomic.Pointer[refusal.Error]  // send
	RefusedFor               [refusal.Reasons]stats.Counter // requests of all kinds
	UnnameableTags           stats.Counter                  // messages with a tag that no tag expression selects
	Delivered                stats.Counter                  // delayed messages
	Recalled                 stats.Counter                  // of them, before their time
	Undelivered              stats.Counter                  // of them, whose topics were gone
	TimersUnread             stats.Counter                  // times that a record of one could not be read
	Late                     stats.Histogram
	SendBacks, DeadLetters   stats.Counter
	Resent, Dismissed        stats.Counter                     // dead letters
	Checks                   stats.Counter                     // of transactions, sent to producers
	Ended                    [entry.Resume + 1]stats.Counter   // transactions by decision
	BranchesEnded            [entry.Rollback + 1]stats.Counter // XA branches by decision
	Replies                  stats.Counter                     // given to who asked
	Overtaken                stats.Counter                     // messages that retention gave up before a group had consumed them, for each group
	IgnoredCommits           stats.Counter                     // of offsets, that did not count
	Pops                     stats.Counter                     // requests
	Popped, PopAcks          stats.Counter                     // messages given for a while, and acknowledged
	PoppedBytes              stats.Counter                     // of those given
	PopRetries, PopDead      stats.Counter                     // messages whose time was over: to be tried again, dead letters
	PopRenewals, PopReleased stats.Counter                     // leases that the server has extended; messages that came back without an attempt
	LiteExpired              stats.Counter                     // idle lite topics that were deleted
	Timings                  Timings
}

// TimePulls counts n pulls that took the same time.
func (s *Stats) TimePulls(d time.Duration, n int64) {
	s.PullTime.ObserveN(d, n)
	s.Timings.Observe(PullRequest, d, n)
}
