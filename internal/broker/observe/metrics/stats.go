package metrics

import (
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/stats"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// Stats are the broker's counters. The shard has counters of its own.
type Stats struct {
	Sends, SendBytes         stats.Counter // messages accepted
	Pulled, PulledBytes      stats.Counter // messages handed out
	Pulls, EmptyPulls        stats.Counter
	ColdPulls                stats.Counter
	PullTime                 stats.Histogram                // from reading a pull to its answer, without waiting for messages
	Refused                  stats.Counter                  // refused sends
	LastRefused              atomic.Pointer[refusal.Error]  // the refusal of the last refused send
	RefusedFor               [refusal.Reasons]stats.Counter // requests of all kinds
	UnnameableTags           stats.Counter                  // messages with a tag that no tag expression selects
	Delivered                stats.Counter                  // delayed messages
	Recalled                 stats.Counter                  // delayed messages cancelled before they were due
	Undelivered              stats.Counter                  // delayed messages whose topics were deleted
	TimersUnread             stats.Counter                  // failed reads of a delayed message's record
	Late                     stats.Histogram
	SendBacks, DeadLetters   stats.Counter
	Resent, Dismissed        stats.Counter                     // dead letters
	Checks                   stats.Counter                     // of transactions, sent to producers
	Ended                    [entry.Resume + 1]stats.Counter   // transactions by decision
	BranchesEnded            [entry.Rollback + 1]stats.Counter // XA branches by decision
	Replies                  stats.Counter                     // replies delivered to their requesters
	Overtaken                stats.Counter                     // messages that retention deleted before a group consumed them, counted for each group
	IgnoredCommits           stats.Counter                     // offset commits that were ignored
	Pops                     stats.Counter                     // requests
	Popped, PopAcks          stats.Counter                     // messages that were leased, and that were acknowledged
	PoppedBytes              stats.Counter                     // bytes of the popped messages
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
