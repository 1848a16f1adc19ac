package torture

import (
	"slices"
	"time"
)

// Margins of the checker.
const (
	timeResolution = 5 * time.Millisecond // servers and clients round to milliseconds
	syncTime       = time.Second          // in which a sound disk has synced a write
	reactionTime   = 3 * time.Second      // in which a healthy cluster and its clients react to a change
	clockLag       = 5 * time.Second      // after which a server follows a jump of its clock
	routeAge       = 40 * time.Second     // for which a client may follow an old route
	aftermath      = 20 * time.Second     // in which periodic work makes up for a lost request or notification
)

// timeline is events in the order of their beginnings.
type timeline []*event

func (l timeline) where(matches func(*event) bool) (found timeline) {
	for _, e := range l {
		if matches(e) {
			found = append(found, e)
		}
	}
	return found
}

func (l timeline) during(from, to time.Duration) timeline {
	return l.where(func(e *event) bool { return e.overlaps(from, to) })
}

func (l timeline) overlaps(from, to time.Duration) bool {
	return slices.ContainsFunc(l, func(e *event) bool { return e.overlaps(from, to) })
}

// on returns the events that concern a shard, or all shards. "" stands for any shard.
func (l timeline) on(shard string) timeline {
	if shard == "" {
		return l
	}
	return l.where(func(e *event) bool { return !e.place.known() || e.place.shard == shard })
}

// afterGap returns the end of the first gap of a length after a time. Work that takes so long, and that each event may interrupt, is done by then.
func (l timeline) afterGap(from, length time.Duration) time.Duration {
	for _, e := range l {
		if e.overlaps(from, from+length) {
			from = e.end
		}
	}
	return from + length
}

// shift returns by how much clocks were wrong in an interval, at most.
func (l timeline) shift(from, to time.Duration) (sum time.Duration) {
	for _, e := range l.during(from, to) {
		if e.end == forever {
			return forever
		}
		sum += e.shift
	}
	return sum
}
