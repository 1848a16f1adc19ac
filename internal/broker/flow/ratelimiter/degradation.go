package ratelimiter

import (
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
)

// Importance is the attribute importance of a topic.
type Importance uint8

// The values, in ascending order.
const (
	Low Importance = iota
	Normal
	High
)

func importanceOf(attribute string) Importance {
	switch attribute {
	case limitconfig.Low:
		return Low
	case limitconfig.High:
		return High
	}
	return Normal
}

const (
	// interval is the period over which the waits of sends are averaged.
	interval = 100 * time.Millisecond
	// stepUpAfter is how many more slow than fast intervals raise the step, so that one slow sync changes nothing.
	stepUpAfter = 5
	// stepDownAfter is the calm time after which the step is lowered.
	stepDownAfter = 10 * time.Second
	// activeFor is how long after its last send a topic is protected from less important ones.
	activeFor = 10 * time.Second

	// messageWeight is what a message counts for in a pace, besides its body.
	messageWeight = 1 << 10
	// minPace is the pace that a topic always has in a shard: about 1,000 small messages a second.
	minPace = 1 << 20
	// paceTick is the period in which paced sends are released together. Other topics wait behind each of their commits, however small.
	paceTick = 25 * time.Millisecond
	// minCompetingSends is the number of less important sends in an interval from which they count as the cause of a late important send.
	minCompetingSends = 100
)

func weight(messages, bytes int) int { return messages*messageWeight + bytes }

// sendSignals is the part of the degradation state that sends read and write.
type sendSignals struct {
	step atomic.Int32
	pace [High + 1]atomic.Int64 // weight a second for each topic of an importance; 0: not paced
	next atomic.Int64           // the end of the interval

	// Of the current interval.
	number   atomic.Int64
	waits    [High + 1]struct{ sum, count atomic.Int64 }
	heaviest [High + 1]atomic.Int64 // weight of one topic in one shard
	longest  atomic.Int64           // wait of an important send
	paced    atomic.Bool            // a pace has delayed a send
}

// degradationState is the part of the degradation state that changes only at the end of an interval.
type degradationState struct {
	settings Settings
	changed  time.Time
	timer    *time.Timer // ends intervals without sends while the node is degraded
	closed   bool

	start, lastSend time.Duration
	active          [High + 1]time.Duration // by importance: until when its topics count as active
	mean            time.Duration
	slow            int           // the count of slow intervals, for stepUpAfter
	calmSince       time.Duration // since when no send was slow or paced
	limit           int64         // the pace
	// unavoidable is the wait of important sends when all else has been reduced, as on a disk with slow syncs. Only twice as much is slow.
	unavoidable time.Duration
	// usual estimates the 90th percentile, over intervals, of the longest wait of important sends while nothing else is busy.
	usual time.Duration
}

// load is the weight that a topic has had in an interval.
type load struct{ number, weight int64 }

func (n *Node) paceOf(i Importance) int64 { return n.pace[i].Load() }

// weigh adds a send to its topic's load.
func (n *Node) weigh(l *load, i Importance, weight int) {
	if number := n.number.Load(); l.number != number {
		*l = load{number: number}
	}
	if l.weight += int64(weight); l.weight > n.heaviest[i].Load() {
		n.heaviest[i].Store(l.weight)
	}
}

// Observe reports sends that have waited for one commit, with the highest importance among them.
func (n *Node) Observe(began time.Time, wait time.Duration, sends int, i Importance) {
	n.waits[i].sum.Add(int64(wait) * int64(sends))
	n.waits[i].count.Add(int64(sends))
	if i == High && int64(wait) > n.longest.Load() {
		n.longest.Store(int64(wait))
	}
	if began.Sub(n.began)+wait >= time.Duration(n.next.Load()) {
		n.tick()
	}
}

// reading is the measurements of one interval.
type reading struct {
	sends, others       int64 // all, and the less important ones
	mean, high, longest time.Duration
	heaviest            [High + 1]int64 // weight a second
	paced               bool
}

// tick ends the interval if it is over.
func (n *Node) tick() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if now := n.now(); now >= time.Duration(n.next.Load()) {
		n.next.Store(int64(now + interval))
		r := n.read(now)
		if n.settings.Step == Auto {
			n.adjust(now, &r)
		}
	}
	n.schedule()
}

func (n *Node) schedule() {
	switch {
	case n.closed || n.Step() == limitconfig.StepNone || n.settings.Step != Auto:
	case n.timer == nil:
		n.timer = time.AfterFunc(2*interval, n.tick)
	default:
		n.timer.Reset(2 * interval)
	}
}

// read takes the counters of the interval, and begins the next.
func (n *Node) read(now time.Duration) (r reading) {
	var total int64
	for i := Low; i <= High; i++ {
		sum, count := n.waits[i].sum.Swap(0), n.waits[i].count.Swap(0)
		r.heaviest[i] = int64(float64(n.heaviest[i].Swap(0)) / max(now-n.start, interval).Seconds())
		if count == 0 {
			continue
		}
		total, r.sends, n.active[i] = total+sum, r.sends+count, now+activeFor
		if i == High {
			r.high, r.longest = time.Duration(sum/count), time.Duration(n.longest.Swap(0))
		} else {
			r.others += count
		}
	}
	if r.sends > 0 {
		r.mean = time.Duration(total / r.sends)
		if now-n.lastSend > time.Second+r.mean { // rare slow sends are no overload
			n.slow = 0
		}
		n.mean, n.lastSend = r.mean, now
	}
	r.paced, n.start = n.paced.Swap(false), now
	n.number.Add(1)
	return r
}

// highestUsefulStep returns the highest degradation step that has a benefit. Topics are paced only to protect more important topics.
func (n *Node) highestUsefulStep(now time.Duration) int {
	switch {
	case now < n.active[High]:
		return limitconfig.StepNormal
	case now < n.active[Normal] && now < n.active[Low]:
		return limitconfig.StepLow
	}
	return limitconfig.StepReads
}

// adjust moves the step and the pace.
func (n *Node) adjust(now time.Duration, r *reading) {
	if r.high > 0 && r.high < n.unavoidable {
		n.unavoidable -= (n.unavoidable - r.high) / 16
	}
	slow := r.mean > n.settings.Wait || r.high > min(max(n.settings.WaitHigh, 2*n.unavoidable), n.settings.Wait)
	late := n.late(r)
	switch {
	case late:
		n.slow += 2
	case slow:
		n.slow++
	case r.sends > 0:
		n.slow = max(n.slow-1, 0)
	}
	step := n.Step()
	if slow || r.paced && step >= limitconfig.StepLow {
		n.calmSince = now
	}
	n.adjustPace(step, slow || late, r)
	switch highest := n.highestUsefulStep(now); {
	case step > highest:
		n.setStep(highest)
	case n.slow >= stepUpAfter && step < highest:
		n.setStep(step + 1)
		n.adjustPace(step+1, true, r)
	case n.slow >= 4*stepUpAfter && n.limit <= minPace:
		n.unavoidable, n.slow = max(n.unavoidable, r.high), 0
	case now-n.calmSince >= stepDownAfter && step > limitconfig.StepNone:
		n.setStep(step - 1)
	}
}

// late reports whether other topics have delayed individual important sends, which the mean wait would hide. Otherwise it updates the usual
// wait.
func (n *Node) late(r *reading) bool {
	if r.longest == 0 {
		return false
	}
	n.usual = max(n.usual, n.settings.WaitHigh)
	var change time.Duration
	switch {
	case r.others < minCompetingSends && !r.paced:
		change = n.usual / 8
	case r.paced && n.limit <= minPace: // more cannot be done
		change = n.usual / 64
	}
	if r.longest > n.usual {
		n.usual += change
	} else {
		n.usual -= change / 9
	}
	return (r.others >= minCompetingSends || r.paced) && r.longest > n.usual*3/2
}

// adjustPace halves the rate of the heaviest paced topic while sends are slow, and otherwise lets the paced topics grow slowly.
func (n *Node) adjustPace(step int, slow bool, r *reading) {
	heaviest := r.heaviest[Low]
	if step == limitconfig.StepNormal {
		heaviest = max(heaviest, r.heaviest[Normal])
	}
	switch {
	case step < limitconfig.StepLow:
		return
	case slow:
		n.limit = max(heaviest/2, minPace)
	case r.paced:
		n.limit += n.limit / 20
	}
	n.publishPace()
}

func (n *Node) publishPace() {
	for i, from := range [...]int{Low: limitconfig.StepLow, Normal: limitconfig.StepNormal} {
		if n.Step() >= from {
			n.pace[i].Store(max(n.limit, minPace))
		} else {
			n.pace[i].Store(0)
		}
	}
}

// pin applies a change of the setting that fixes the degradation step. A fixed step paces topics at the minimum rate.
func (n *Node) pin() {
	n.limit = 0
	n.setStep(max(n.settings.Step, limitconfig.StepNone))
}

func (n *Node) setStep(step int) {
	before := int(n.step.Swap(int32(step)))
	n.slow, n.calmSince = 0, n.now()
	if step < limitconfig.StepLow {
		n.limit = 0
	}
	n.publishPace()
	if step == before {
		return
	}
	n.changed = time.Now()
	if n.opts.ReduceReads != nil {
		n.opts.ReduceReads(step >= limitconfig.StepReads)
	}
	log := n.opts.Log.Info
	if step > before {
		log = n.opts.Log.Warn
	}
	log("the step of degradation has changed", "step", step, "before", before, "effect", limitconfig.StepTexts[step], "pinned", n.settings.Step != Auto, "wait", n.mean)
}
