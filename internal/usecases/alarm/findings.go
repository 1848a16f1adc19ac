package alarm

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
	"github.com/metaqio/metaq/message"
)

const maxSummary = 600 // bytes

// finding is an alarm condition that is true in a sample.
type finding struct {
	rule                  Rule
	value                 float64
	summary, topic, owner string
	text                  Text // the summary, for translation
	// event is when a dead letter was stored, a reviewer decided or a term ends, in ms. An old one counts only if no alarm has fired for it: the server may have been down.
	event int64
	old   bool

	version string   // of an application; another one is announced again
	users   []string // users to notify besides the owner
}

// findings collects the conditions in a sample that exceed their rules' thresholds.
type findings struct {
	rules ruleSet
	owner func(kind, name string) string
	delay func(group string) time.Duration // see Options.Delay
	held  func(group string) bool          // by an operator; may be nil
	found map[key]*finding
}

// check returns a finding for the caller to describe, if value exceeds its rule's threshold and is the subject's worst so far. Otherwise it
// returns nil.
func (fs *findings) check(kind Kind, subject string, value float64) *finding {
	if value <= 0 {
		return nil
	}
	k, rule := key{kind, subject}, fs.rules.of(kind, subject)
	if rule.Disabled || value <= rule.Threshold || fs.found[k] != nil && fs.found[k].value >= value {
		return nil
	}
	fs.found[k] = &finding{rule: rule, value: value}
	return fs.found[k]
}

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}

// certificateNotice is how long before its end a certificate raises an alarm.
const certificateNotice = 30 * 24 * time.Hour

func (fs *findings) examine(s *sample.Sample) {
	for i := range s.Groups {
		if g := &s.Groups[i]; !message.IsSystemGroup(g.Name) && !message.IsPredefinedGroup(g.Name) {
			fs.group(g, s.BreakersOf(g.Name))
		}
	}
	for i := range s.Bindings {
		fs.binding(&s.Bindings[i], s.At)
	}
	fs.retained(s.Replicas)
	fs.holding(s.Replicas)
	for i := range s.Replicas {
		fs.node(&s.Replicas[i])
		if s.Replicas[i].Leads {
			fs.shard(&s.Replicas[i])
		}
	}
	fs.sites(s)
	for _, c := range s.Capacities {
		fs.capacity(c)
	}
	for i := range s.Slowed {
		fs.slowed(&s.Slowed[i])
	}
	for node, why := range s.Down {
		fs.check(NodeDown, node, 1).say("Node %s does not answer: %s", node, why)
	}
	for node, spool := range s.Spools {
		fs.spool(node, spool, s.At)
	}
	for node, ends := range s.Certificates {
		fs.check(Certificate, node, oneIf(ends.Sub(s.At) < certificateNotice)).say("The certificate of node %s is valid until %s", node, ends.UTC().Format(time.RFC3339))
	}
	for group, users := range s.Producers {
		if f := fs.check(SharedProducerGroup, "producer/"+group, oneIf(len(users) > 1)); f != nil {
			f.owner = fs.owner("producer", group)
			f.say("Producer group %s is used by %s", group, strings.Join(users, ", "))
		}
	}
	for _, shard := range s.Missing {
		fs.check(NoLeader, shard, 1).say("No leader of shard %s can be reached", shard)
	}
}

// worst returns the topic for which the function of gives the highest value among a group's subscriptions.
func worst(g *sample.Group, of func(*sample.Subscription) int64) (topic string) {
	var most int64
	for i := range g.Topics {
		if s := &g.Topics[i]; !s.Dropped && of(s) > most {
			topic, most = s.Topic, of(s)
		}
	}
	return topic
}

// topicOwner is the owner of a topic or, without a name, of the group's topics if they have only one.
func (fs *findings) topicOwner(g *sample.Group, topic string) (owner string) {
	if topic != "" {
		return fs.owner("topic", topic)
	}
	for i := range g.Topics {
		switch o := fs.owner("topic", g.Topics[i].Topic); {
		case o == "" || g.Topics[i].Dropped:
		case owner != "" && o != owner:
			return ""
		default:
			owner = o
		}
	}
	return owner
}

// expiryGrace is how long after its time to live a message may still be in its queue.
const expiryGrace = time.Minute

// waitsAsMeant reports whether a group is that of a queue for delays, and none of its messages is overdue.
func (fs *findings) waitsAsMeant(g *sample.Group) bool {
	if g.Lag == 0 || g.Members > 0 || fs.delay == nil {
		return false
	}
	delay := fs.delay(g.Name)
	return delay > 0 && g.LagAge-expiryGrace < delay
}

func (fs *findings) group(g *sample.Group, breakers []sample.Breaker) {
	check := func(kind Kind, topic string, value float64) *finding {
		f := fs.check(kind, g.Name, value)
		if f != nil {
			if f.topic, f.owner = notify.Line(topic, message.MaxLongTopic), fs.owner("group", g.Name); f.owner == "" {
				f.owner = fs.topicOwner(g, topic)
			}
		}
		return f
	}
	held := g.Lag > 0 && fs.held != nil && fs.held(g.Name)
	name, behind := names.ShownGroup(g.Name), oneIf(!held && !fs.waitsAsMeant(g))
	fullest := worst(g, func(s *sample.Subscription) int64 { return s.Lag })
	check(GroupHeld, fullest, oneIf(held)*g.LagAge.Seconds()).say("Group %s is held, and a message has waited %v (lag %d)", name, g.LagAge.Round(time.Second), g.Lag)
	if f := check(Lag, fullest, behind*float64(g.Lag)); f != nil {
		f.say("Group %s has a lag of %d, most of it in topic %s, and gets %.1f messages a second", name, g.Lag, names.ShownTopic(f.topic), g.OutRate)
	}
	if f := check(LagAge, worst(g, func(s *sample.Subscription) int64 { return int64(s.LagAge) }), behind*g.LagAge.Seconds()); f != nil {
		f.say("A message in topic %s has waited %v for group %s (lag %d, members %d)",
			names.ShownTopic(f.topic), g.LagAge.Round(time.Second), name, g.Lag, g.Members)
	}
	active := g.Members > 0 || g.OutRate > 0 || slices.ContainsFunc(g.Topics, func(s sample.Subscription) bool { return s.Popped > 0 })
	if f := check(NoConsumer, fullest, behind*oneIf(!active)*float64(g.Lag)); f != nil { // who pops need not be a member
		f.say("Group %s has no consumer and a lag of %d, most of it in topic %s", name, g.Lag, names.ShownTopic(f.topic))
	}
	if f := check(RetryRate, "", g.RetryRate); f != nil {
		f.say("Group %s retries %.1f messages a second, of %.1f that it gets", name, g.RetryRate, g.OutRate)
	}
	for _, b := range breakers {
		f := check(Breaker, "", 1)
		if b.State == sample.BreakerFailing {
			f.say("Of %d first deliveries to group %s on shard %s, %d have failed. Delivery goes on", b.Delivered, name, b.Shard, b.Failed)
		} else {
			f.say("Of %d first deliveries to group %s on shard %s, %d have failed. Delivery is held (%d failed probes)", b.Delivered, name, b.Shard, b.Failed, b.Probes)
		}
	}
	if len(g.Conflicts) > 0 {
		check(UnequalSubscriptions, "", 1).say("In group %s, %s", name, names.ShownInText(strings.Join(g.Conflicts, "; ")))
	}
	if j := g.Jump; j != nil {
		check(OffsetJump, j.Topic, float64(j.Messages)).say("The offset of group %s in topic %s jumped by %d: %s", name, names.ShownTopic(j.Topic), j.Messages, Text{Format: j.Cause})
	}
	if d := g.LastDead; d != nil && d.Age < keepResolved {
		if f := check(DeadLetters, d.Topic, float64(d.Burst)); f != nil {
			f.event, f.old = d.Stored, d.Age > sample.Recent
			f.say("Group %s has dead letters (%d recent, %d new in all). The last one: reason %s, topic %s, attempts %s, consumer %s", name, d.Burst,
				g.DeadLetters, orUnknown(d.Reason), orUnknown(names.ShownTopic(d.Topic)), orUnknown(d.Attempts), orUnknown(d.Client))
		}
	}
}

// slowed checks for throttling. It ignores waits for the disk, which occur in any large replay.
func (fs *findings) slowed(x *sample.Slowing) {
	if !x.Ongoing || x.Limit == sample.DiskLimit {
		return
	}
	lasts := x.Last.Sub(x.Since)
	if f := fs.check(Slowed, x.Kind+"/"+x.Name, lasts.Seconds()); f != nil {
		f.owner = fs.owner(x.Kind, x.Name)
		f.say("%s has slowed %s/%s on shard %s for %v, and refuses %.1f sends a second",
			x.Limit, x.Kind, names.Shown(x.Kind, x.Name), x.Shard, lasts.Round(time.Second), x.RefusedRate)
	}
}

func (fs *findings) shard(r *sample.Replica) {
	fs.check(LateTimers, r.Shard, r.TimerOverdue.Seconds()).
		say("Shard %s delivers delayed messages %v late (%d pending)", r.Shard, r.TimerOverdue.Round(time.Second), r.Timers)
	fs.check(RefusedSends, r.Shard, r.RefusedRate).
		say("Shard %s refuses %.1f sends a second. The last one: %s", r.Shard, r.RefusedRate, names.ShownInText(r.Refusal))
	fs.check(AccessDenied, r.Shard, oneIf(r.Denial != "")).say("Shard %s refuses %s", r.Shard, names.ShownInText(r.Denial))
	fs.check(RemovalStalled, r.Shard, r.Removing.Seconds()).say("Shard %s has been in removal for %v", r.Shard, r.Removing.Round(time.Second))
	fs.check(ResizeStalled, r.Shard, r.Resizing.Seconds()).
		say("Topic %s has been in a resize for %v", names.ShownTopic(r.ResizedTopic), r.Resizing.Round(time.Second))
	fs.check(ArchiveBehind, r.Shard, r.Archive.Waiting.Seconds()).say("Messages of shard %s have waited %v for the archive", r.Shard, r.Archive.Waiting.Round(time.Second))
	fs.check(ArchiveFailing, r.Shard, oneIf(r.Archive.Problem != "")).say("The archive of shard %s fails: %s", r.Shard, r.Archive.Problem)
	fs.check(OldBranches, r.Shard, r.BranchAge.Seconds()).say("An XA branch has been unfinished for %v on shard %s (%d unfinished)", r.BranchAge.Round(time.Second), r.Shard, r.Branches)
	fs.check(OldKafkaTransactions, r.Shard, r.KafkaTransactions.Age.Seconds()).say("The Kafka transaction of %s has been open for %v on shard %s (%d open)",
		r.KafkaTransactions.Oldest, r.KafkaTransactions.Age.Round(time.Second), r.Shard, r.KafkaTransactions.Open)
	if f := fs.check(OldTransactions, r.Shard, r.TransactionAge.Seconds()); f != nil {
		f.owner = fs.owner("producer", r.TransactionGroup)
		f.say("A transaction of producer group %s has been open for %v on shard %s (%d open)",
			r.TransactionGroup, r.TransactionAge.Round(time.Second), r.Shard, r.Transactions)
	}
}

// retained names the topic that takes the most of each node's share, in any of its shards.
func (fs *findings) retained(replicas []sample.Replica) {
	nodes := map[string]sample.Retained{}
	for i := range replicas {
		r := &replicas[i]
		if known := nodes[r.Node]; r.Failure == "" && (known.Limit == 0 || r.Retained.Largest.Bytes > known.Largest.Bytes) {
			nodes[r.Node] = r.Retained
		}
	}
	for node, r := range nodes {
		percent, largest := 100*r.Use(), names.ShownTopic(r.Largest.Name)
		switch f := fs.check(RetainedSpace, node, percent); {
		case r.Largest.Unconsumed:
			f.say("On node %s, the topics that outlive the log have %.1f %% of their %d MiB, most of all the unconsumed messages of topic %s", node, percent, r.Limit>>20, largest)
		case r.Largest.Name != "":
			f.say("On node %s, the topics that outlive the log have %.1f %% of their %d MiB, most of all topic %s", node, percent, r.Limit>>20, largest)
		default: // of an older release
			f.say("On node %s, the topics that outlive the log have %.1f %% of their %d MiB", node, percent, r.Limit>>20)
		}
	}
}

func (fs *findings) node(r *sample.Replica) {
	if r.Failure != "" {
		fs.check(ReplicaFailed, r.Node, 1).say("Shard %s on node %s has failed: %s", r.Shard, r.Node, r.Failure)
		return
	}
	fs.check(DiskFull, r.Node, oneIf(r.DiskFull != "")).say("The disk of node %s takes no messages: %s", r.Node, r.DiskFull)
	f := fs.check(SlowSync, r.Node, r.Sync.Seconds())
	if r.Hangs != "" {
		f.say("The disk of node %s hangs: %s", r.Node, r.Hangs)
	} else {
		f.say("On node %s, 1 %% of the syncs take %v or longer", r.Node, r.Sync.Round(time.Millisecond))
	}
	fs.check(Degraded, r.Node, float64(r.Degradation.Step)).
		say("Node %s is at step %d of degradation, and sends wait %v", r.Node, r.Degradation.Step, r.Degradation.Wait.Round(100*time.Microsecond))
	fs.check(Damage, r.Node, oneIf(r.DamagedBytes+r.Unreadable > 0)).
		say("Shard %s on node %s has %d damaged bytes and %d unreadable records", r.Shard, r.Node, r.DamagedBytes, r.Unreadable)
	fs.check(RepairWaiting, r.Node, float64(r.RepairingBytes)).
		say("Shard %s on node %s has %d damaged bytes that wait for an intact replica", r.Shard, r.Node, r.RepairingBytes)
	fs.check(Repaired, r.Node, oneIf(r.Repaired.Count > 0)).say("Node %s has repaired damage in shard %s: %s", r.Node, r.Shard, r.Repaired.Cause)
	fs.check(ClockStep, r.Node, math.Abs(r.ClockStep.Seconds())).say("The clock of node %s jumped by %v", r.Node, r.ClockStep)
	fs.check(ReplicaBehind, r.Node, float64(r.Behind)).say("Shard %s on node %s is at least %d bytes behind", r.Shard, r.Node, r.Behind)
}

func (fs *findings) imported(i *importing.Import, now time.Time) {
	silence := i.Silence(now).Round(time.Second)
	f := fs.check(ImportStalled, i.Shard, silence.Seconds())
	if i.Progress.Problem == "" {
		f.say("The importer of broker %s has not reported for %v (lag %d)", i.Shard, silence, i.Progress.Lag)
	} else {
		f.say("The import of broker %s has made no progress for %v: %s", i.Shard, silence, i.Progress.Problem)
	}
}

// backup checks the age of the newest backup or, without one, of the first attempt.
func (fs *findings) backup(control string, newest *backups.Backup, age time.Duration) {
	f := fs.check(BackupAge, control, age.Seconds())
	if newest == nil {
		f.say("No backup has been completed since the first attempt, %v ago", age.Round(time.Minute))
	} else {
		f.say("The newest backup is %v old: %s in %s", age.Round(time.Minute), newest.ID, newest.Place)
	}
}

// Expiring is an application, or a topic or group on trial, that ends soon.
type Expiring struct {
	Kind, Name, Owner string
	Expires           time.Time
}

func (fs *findings) expiring(e Expiring) {
	f := fs.check(Expiry, e.Kind+"/"+e.Name, 1)
	if f != nil {
		f.event = e.Expires.UnixMilli()
	}
	switch when := e.Expires.UTC().Format(time.RFC3339); {
	case f == nil:
	case e.Owner == "":
		f.say("Nobody has adopted %s %s, which expires at %s", applicationKind(e.Kind), names.Shown(e.Kind, e.Name), when)
	default:
		f.owner = e.Owner
		f.say("The application of %s for %s %s ends at %s", e.Owner, applicationKind(e.Kind), names.Shown(e.Kind, e.Name), when)
	}
}

// Subscription is an application to consume a topic, about which the topic's owner is notified.
type Subscription struct {
	Name, Topic, Group, Owner, Purpose string
	Pending                            bool
}

func (fs *findings) subscription(s Subscription) {
	f := fs.check(NewSubscription, "subscription/"+s.Name, 1)
	if f == nil {
		return
	}
	state := newText("is approved")
	if s.Pending {
		state = newText("has applied")
	}
	f.topic, f.owner = s.Topic, fs.owner("topic", s.Topic)
	f.say("%s %s to consume topic %s as group %s. Purpose: %s", s.Owner, state, names.ShownTopic(s.Topic), names.ShownGroup(s.Group), s.Purpose)
}
