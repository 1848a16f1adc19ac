package alarm

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/testing/doctest"
	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
	"github.com/metaqio/metaq/internal/usecases/approval"
)

//go:generate go test -run=^TestReferenceIsCurrent$ -count=1 . -update

var update = flag.Bool("update", false, "write the kinds into docs/reference/alarms.md")

func TestReferenceIsCurrent(t *testing.T) {
	var b strings.Builder
	b.WriteString("| Kind | Subject | Above | For | Severity | Meaning |\n| --- | --- | --- | --- | --- | --- |\n")
	for _, k := range kinds {
		above := ""
		if k.Unit != "" {
			above = fmt.Sprint(k.threshold, " ", k.Unit)
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %d s | %s | %s |\n", k.Kind, k.SubjectKind, above, k.forSeconds, k.severity, k.Meaning)
	}
	doctest.Generated(t, "docs/reference/alarms.md", "alarms", b.String(), *update)
}

func person(name string, role broker.Role) *broker.Caller {
	return &broker.Caller{Identity: broker.Identity{Protocol: admission.HTTP, User: name, Role: role, Addr: netip.MustParseAddrPort("127.0.0.1:1")}}
}

var operator = person("olga", broker.Operator)

// newService opens a broker on which ann owns the group "anns", and bob the topic "bobs". Tests that do not call Lead send nothing.
func newService(t testing.TB, disk vfs.FS) *Service {
	b, _, err := broker.Open(broker.Options{Shard: shard.Options{FS: disk, Dir: "a", SegmentBytes: 1 << 20, RingBytes: 1 << 20}, Config: broker.Defaults()})
	require.NoError(t, err)
	t.Cleanup(func() { b.Close() })
	sender, err := notify.New(notify.Options{Allow: []string{"127.0.0.1", "hook.test"}})
	require.NoError(t, err)
	return New(Options{
		Broker: b, Sender: sender, Interval: time.Millisecond,
		Owner: func(kind, name string) string {
			return map[key]string{{"group", "anns"}: "ann", {"topic", "bobs"}: "bob"}[key{Kind(kind), name}]
		},
		Email: func(user string) string { return user + "@mq.test" },
	})
}

// judging runs a test on a watch with the receiver "all", whose outbox nobody delivers.
func judging(t *testing.T, test func(t *testing.T, w *watch)) {
	synctest.Test(t, func(t *testing.T) {
		w := newService(t, vfs.NewMem()).load()
		w.leading.Store(w)
		require.NoError(t, w.SetReceiver(t.Context(), operator, Receiver{Name: "all", Channel: notify.Webhook, Address: "http://hook.test/hush", Secret: "hush"}))
		test(t, w)
	})
}

// after judges a sample after a while, and takes what the outbox has then.
func (w *watch) after(d time.Duration, s *sample.Sample) (told []string) {
	<-time.After(d)
	w.evaluate(s)
	for _, q := range w.queues {
		for _, n := range q.notices {
			told = append(told, fmt.Sprint(n.Receiver, " ", n.State, " ", n.Alarm.Subject))
		}
	}
	clear(w.queues)
	slices.Sort(told)
	return told
}

func lagging(groups ...string) *sample.Sample {
	s := &sample.Sample{}
	for _, name := range groups {
		s.Groups = append(s.Groups, sample.Group{Name: name, Members: 1, Lag: 200_000, Topics: []sample.Subscription{{Topic: name, Lag: 200_000}}})
	}
	return s
}

func TestEachKindHasItsOwnSignal(t *testing.T) {
	group := func(g sample.Group) *sample.Sample { return &sample.Sample{Groups: []sample.Group{g}} }
	replica := func(r sample.Replica) *sample.Sample {
		r.Leads = true
		return &sample.Sample{Replicas: []sample.Replica{r}}
	}
	held := entry.DefaultGroup("held")
	held.ConsumeEnable = false
	signals := map[Kind]*sample.Sample{
		DeadLetters:          group(sample.Group{LastDead: &sample.DeadLetter{Burst: 1, Reason: "a\r\nb\xff" + strings.Repeat("c", 9000)}}),
		Lag:                  lagging("G"),
		LagAge:               group(sample.Group{Lag: 1, OutRate: 1, LagAge: time.Hour}),
		GroupHeld:            group(sample.Group{Name: "held", Lag: 1, LagAge: time.Hour}),
		RetryRate:            group(sample.Group{RetryRate: 2}),
		NoConsumer:           group(sample.Group{Lag: 1}),
		UnequalSubscriptions: group(sample.Group{Conflicts: []string{"members differ"}}),
		OffsetJump:           group(sample.Group{Jump: &sample.Jump{Messages: 1}}),
		Breaker:              {Groups: []sample.Group{{Name: "G"}, {Name: "H"}}, Breakers: []sample.Breaker{{Group: "G", State: sample.BreakerOpen}, {Group: "G", State: sample.BreakerFailing}}},
		Slowed: {Slowed: []sample.Slowing{
			{Slowed: sample.Slowed{Kind: "user", Name: "u", Since: time.Unix(0, 0), Last: time.Unix(301, 0)}, Ongoing: true},
			{Slowed: sample.Slowed{Kind: "user", Name: "over", Since: time.Unix(0, 0), Last: time.Unix(301, 0)}},
			{Slowed: sample.Slowed{Kind: "group", Name: "replay", Limit: sample.DiskLimit, Since: time.Unix(0, 0), Last: time.Unix(301, 0)}, Ongoing: true},
		}},
		Degraded:              replica(sample.Replica{Degradation: sample.Degradation{Step: 1}}),
		LateTimers:            replica(sample.Replica{TimerOverdue: time.Minute}),
		OldTransactions:       replica(sample.Replica{TransactionAge: time.Hour}),
		ArchiveBehind:         replica(sample.Replica{Archive: sample.Archive{Waiting: 2 * time.Hour}}),
		ArchiveFailing:        replica(sample.Replica{Archive: sample.Archive{Problem: "the bucket is down"}}),
		BindingStopped:        {Bindings: []sample.Binding{{Name: "eu", Problem: "shard b has no leader"}}},
		NearLimit:             {Capacities: []sample.Capacity{{Name: "max-topics", Used: 81, Limit: 100}, {Name: "max-groups", Used: 80, Limit: 100}, {Name: "max-timers", Used: 1}}},
		BindingLagAge:         {Bindings: []sample.Binding{{Name: "eu", LagAge: time.Hour, Problem: "binding eu is paused", Paused: true}}},
		BindingRetention:      {Bindings: []sample.Binding{{Name: "eu", RetentionUse: 0.6}}},
		BindingDeadLetters:    {Bindings: []sample.Binding{{Name: "eu", DeadLetters: 1}}},
		OldKafkaTransactions:  replica(sample.Replica{KafkaTransactions: sample.KafkaTransactions{Open: 1, Age: time.Hour, Oldest: "job-1"}}),
		OldBranches:           replica(sample.Replica{BranchAge: time.Hour, Branches: 1}),
		RefusedSends:          replica(sample.Replica{RefusedRate: 0.1}),
		AccessDenied:          replica(sample.Replica{Denial: "shop at 192.0.2.7"}),
		NoLeader:              {Missing: []string{"b"}},
		Disk:                  replica(sample.Replica{DiskUse: 0.81}),
		GroupAbsent:           replica(sample.Replica{Holding: sample.Holding{Absent: []sample.Holder{{Name: "G", AbsenceUse: 0.15}, {Name: "H", AbsenceUse: 0.1}}}}),
		AbandonedTransactions: replica(sample.Replica{Holding: sample.Holding{Abandoned: 1}}),
		UndeliveredTimers:     replica(sample.Replica{Holding: sample.Holding{Undelivered: 1}}),
		EarlyDeletion:         replica(sample.Replica{Holding: sample.Holding{Early: "retention-bytes"}}),
		DiskShort:             replica(sample.Replica{Holding: sample.Holding{Refused: 1, Refusal: "topic T fills the disk"}}),
		DiskFull:              replica(sample.Replica{DiskFull: "the disk is full"}),
		RetainedSpace:         replica(sample.Replica{Retained: sample.Retained{Bytes: 81, Limit: 100}}),
		SlowSync:              replica(sample.Replica{Sync: time.Second}),
		Damage:                replica(sample.Replica{DamagedBytes: 1}),
		RepairWaiting:         replica(sample.Replica{RepairingBytes: 1}),
		Repaired:              replica(sample.Replica{Repaired: sample.Repair{Part: "views", Count: 1, Cause: "a table is cut"}}),
		ClockStep:             replica(sample.Replica{ClockStep: -time.Minute}),
		NodeDown:              {Down: map[string]string{"n": "refused"}},
		ReplicaBehind:         replica(sample.Replica{Behind: 1}),
		ZoneAtRisk:            {Zones: []sample.Zone{{Name: "a", Stops: []string{"s"}, Planned: true}, {Name: "b", Stops: []string{"t"}}}},
		StandbyLag:            {Standby: []sample.Standby{{Node: "n", Lag: time.Minute}, {Node: "m", Lag: time.Second}}},
		Takeover:              {Takeover: sample.Takeover{Unsalvaged: []string{"s"}}},
		SecondCluster:         {Takeover: sample.Takeover{Foreign: []string{"n"}}},
		StandbyRetention:      {Standby: []sample.Standby{{Node: "n", RetentionUse: 0.3}, {Node: "m", RetentionUse: 0.2}}},
		ReplicaFailed:         replica(sample.Replica{Failure: "input/output error", Behind: 1}),
		Certificate:           {At: time.Unix(0, 0), Certificates: map[string]time.Time{"n": time.Unix(0, 0).AddDate(0, 0, 29), "m": time.Unix(0, 0).AddDate(0, 0, 31)}},
		Spooled:               {Spools: map[string]sample.Spool{"n": {Waiting: 1}, "m": {Kept: 1}}},
		SpoolRefused:          {At: time.Unix(3600, 0), Spools: map[string]sample.Spool{"n": {Refused: 1, RefusedAt: time.Unix(3599, 0)}, "m": {Refused: 1, RefusedAt: time.Unix(0, 0)}}},
		ImportStalled:         {},
		BackupAge:             {},
		RemovalStalled:        replica(sample.Replica{Leads: true, Removing: 8 * 24 * time.Hour}),
		ResizeStalled:         replica(sample.Replica{Leads: true, Resizing: time.Hour, ResizedTopic: "orders"}),
		Expiry:                {},
		NewSubscription:       {},
		SharedProducerGroup:   {Producers: map[string][]string{"shared": {"a", "b"}, "own": {"a"}}},
		ReviewPending:         {},
		ApplicationDecided:    {},
		DeclarationExceeded:   group(sample.Group{Name: "anns", Members: 3}),
		ReceiverFailing:       {},
	}
	s := newService(t, vfs.NewMem())
	for _, k := range kinds {
		w := s.newWatch()
		s.opts.Expiring = func() []Expiring { return make([]Expiring, int(oneIf(k.Kind == Expiry))) }
		s.opts.Subscriptions = func() []Subscription { return make([]Subscription, int(oneIf(k.Kind == NewSubscription))) }
		application := annsGroup(map[Kind]approval.State{ReviewPending: approval.Pending, DeclarationExceeded: approval.Approved}[k.Kind])
		s.setApplications(application)
		if k.Kind == ApplicationDecided {
			application.Decided = time.Now()
		}
		if k.Kind == ReceiverFailing {
			w.queue("r").err = "refused"
		}
		backup := backups.Table.Delete(backups.Key)
		if k.Kind == BackupAge {
			backup = backups.Table.Put(backups.Key, backups.Status{Begun: time.Now().Add(-27 * time.Hour)})
		}
		stalled := importing.Imports.Delete("east")
		if k.Kind == ImportStalled {
			stalled = importing.Imports.Put("east", importing.Import{Reported: time.Now().Add(-time.Hour)})
		}
		require.NoError(t, s.records.Write(t.Context(), stalled, backup))
		require.NoError(t, s.opts.Broker.Admin(broker.ServerCaller()).PutGroup(t.Context(), held))
		found := slices.Collect(maps.Values(w.find(signals[k.Kind])))
		require.Len(t, found, 1, k.Kind)
		require.Equal(t, k.Kind, found[0].rule.Kind)
		require.Regexp(t, `^[^\r\n]{20,601}$`, found[0].summary)
		require.NotContains(t, found[0].summary, "%!")
		require.NotEmpty(t, found[0].text.Format, k.Kind)
	}
}

func TestAFullShareNamesItsLargestTopicOfAnyShard(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		of := func(topic string, bytes int64) sample.Replica {
			largest := sample.RetainedTopic{Name: topic, Bytes: bytes, Unconsumed: true}
			return sample.Replica{Node: "n", Retained: sample.Retained{Bytes: 90, Limit: 100, Largest: largest}}
		}
		fs := findings{rules: w.ruleSet(), found: map[key]*finding{}}
		fs.retained([]sample.Replica{of("small", 1), of("forgotten", 80), of("other", 9)})
		require.Contains(t, fs.found[key{RetainedSpace, "n"}].summary, "the unconsumed messages of topic forgotten")
	})
}

func TestLifeOfAnAlarm(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		bad, good, id, fires := lagging("G"), lagging(), key{Lag, "G"}.id(), []string{"all firing G"}
		require.Empty(t, w.after(0, bad))
		for range calmSamples {
			require.Empty(t, w.after(time.Minute, good))
		}
		require.Empty(t, w.after(4*time.Minute, bad), "the wait begins anew")
		a, err := w.Get(operator, id)
		require.NoError(t, err)
		require.Equal(t, []any{Pending, "/console/alarms/" + id}, []any{a.State, a.Link})

		q, err := w.Silence(t.Context(), operator, Silence{Subject: "G*", Until: time.Now().Add(time.Hour)})
		require.NoError(t, err)
		require.Empty(t, w.after(5*time.Minute, bad))
		a, _ = w.Get(operator, id)
		require.Equal(t, []any{Firing, q.Until}, []any{a.State, a.SilencedUntil})
		require.Equal(t, fires, w.after(time.Hour, bad), "the silence is over")
		require.Empty(t, w.after(time.Minute, good))
		require.Empty(t, w.after(time.Minute, bad), "it does not flap")
		require.Equal(t, fires, w.after(remindAfter, bad))
		require.NoError(t, w.Take(t.Context(), operator, id), "it does not wait for ever for a disk, or here for a saver")
		require.Empty(t, w.after(remindAfter, bad))

		for range 2 * calmSamples {
			require.Empty(t, w.after(0, &sample.Sample{Missing: []string{"b"}}), "the lag may be in that shard")
		}
		for range calmSamples - 1 {
			require.Empty(t, w.after(0, good))
		}
		require.Equal(t, []string{"all resolved G"}, w.after(0, good))
		w.after(keepResolved+1, good)
		require.Empty(t, w.alarms)
	})
}

func TestIntermittentTroubleFires(t *testing.T) {
	of := func(r sample.Replica) *sample.Sample {
		r.Node, r.Shard, r.Leads = "n", "a", true
		return &sample.Sample{Replicas: []sample.Replica{r}}
	}
	idle, fast, slow := of(sample.Replica{}), of(sample.Replica{Sync: time.Millisecond}), of(sample.Replica{Sync: time.Second})
	for name, c := range map[string]struct {
		round []*sample.Sample
		want  []string
	}{
		"a refusal in 20 s":            {[]*sample.Sample{of(sample.Replica{RefusedRate: 0.1}), idle}, []string{"all firing a"}},
		"a sync a minute, always slow": {[]*sample.Sample{slow, idle, idle, idle, idle, idle}, []string{"all firing n"}},
		"mostly fast syncs":            {[]*sample.Sample{slow, fast, fast, fast}, nil},
	} {
		judging(t, func(t *testing.T, w *watch) {
			var told []string
			for _, s := range slices.Repeat(c.round, 10) {
				told = append(told, w.after(10*time.Second, s)...)
			}
			require.Equal(t, c.want, told, name)
			for range calmSamples {
				w.after(sample.Recent, idle)
			}
			for _, a := range w.alarms {
				require.Equal(t, Resolved, a.State, name)
			}
		})
	}
}

func TestAnAlarmWithoutATopicGoesToTheOnlyOwnerOfTheGroupsTopics(t *testing.T) {
	w := newService(t, vfs.NewMem()).newWatch()
	w.opts.Owner = func(kind, name string) string {
		return map[string]string{"topic a": "ann", "topic b": "bob"}[kind+" "+name]
	}
	for want, topics := range map[string][]sample.Subscription{
		"bob": {{Topic: "%RETRY%G"}, {Topic: "a", Dropped: true}, {Topic: "b"}, {Topic: "c"}}, "": {{Topic: "a"}, {Topic: "b"}},
	} {
		found := w.find(&sample.Sample{Groups: []sample.Group{{Name: "G", RetryRate: 2, Conflicts: []string{"members differ"}, Topics: topics}}})
		require.Equal(t, []string{want, want}, []string{found[key{RetryRate, "G"}].owner, found[key{UnequalSubscriptions, "G"}].owner})
	}
}

func TestDeadLettersFromBeforeAnOutageFireOnce(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		s := &sample.Sample{Groups: []sample.Group{{Name: "G", LastDead: &sample.DeadLetter{Stored: 1, Burst: 1, Age: time.Hour}}}}
		var told []string
		for range 3 * calmSamples {
			told = append(told, w.after(0, s)...)
		}
		require.Equal(t, []string{"all firing G", "all resolved G"}, told)
	})
}

func TestRulesAndRoutes(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		var err error
		w.opts.Sender, err = notify.New(notify.Options{Allow: []string{"hook.test"}, MailServer: "smtp://mq.test", MailFrom: "metaq@mq.test"})
		require.NoError(t, err)
		for _, r := range []Rule{{}, {Subject: "a*", Disabled: true}, {Subject: "anns"}, {Subject: "b*", Threshold: 1e6}, {Subject: "bo*", Severity: Critical}} {
			r.Kind = Lag
			require.NoError(t, w.SetRule(t.Context(), operator, r))
		}
		s := lagging("abc", "anns", "bcd", "bobs", "TOOLS_CONSUMER")
		require.Equal(t, []string{"all firing anns", "all firing bobs", "user:ann firing anns", "user:bob firing bobs"}, w.after(0, s))
		for _, r := range []Receiver{{Name: "team", Channel: notify.Slack, Owner: "ann"}, {Name: "pager", Channel: notify.Alertmanager, OnlyCritical: true}} {
			r.Address = "https://hook.test"
			require.NoError(t, w.SetReceiver(t.Context(), operator, r))
		}
		require.Equal(t, []string{"pager firing bobs", "team firing anns"}, w.after(0, s))
		require.Equal(t, []string{"pager firing bobs"}, w.after(notify.Refresh, s))
		require.NoError(t, w.ResetRule(t.Context(), operator, Lag, "a*"))
		require.Equal(t, []string{"all firing abc"}, w.after(0, s))

		first, next, total, _ := w.List(operator, Filter{Limit: 2})
		rest, end, _, _ := w.List(operator, Filter{After: next})
		require.Equal(t, []any{3, "bobs", "abc", "anns", ""}, []any{total, first[0].Subject, first[1].Subject, rest[0].Subject, end})
	})
}

func TestRolesBadInputAndSecrets(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		ctx, ann, soon := t.Context(), person("ann", broker.Developer), time.Now().Add(time.Hour)
		w.evaluate(lagging("anns", "bobs"))
		failure := func(_ any, err error) error { return err }
		require.NoError(t, w.Take(ctx, ann, key{Lag, "anns"}.id()))
		require.NoError(t, w.SetRule(ctx, ann, Rule{Kind: Lag, Subject: "anns"}))
		require.NoError(t, failure(w.Silence(ctx, ann, Silence{Kind: Lag, Subject: "anns", Until: soon})))
		for reason, errs := range map[refusal.Reason][]error{
			refusal.Unauthenticated: {failure(w.Rules(person("", ""))), failure(w.Receivers(person("", ""))), failure(w.Outbox(person("", "")))},
			refusal.NoPermission: {
				w.Take(ctx, ann, key{Lag, "bobs"}.id()), w.SetRule(ctx, ann, Rule{Kind: Lag, Subject: "anns*"}), w.SetRule(ctx, ann, Rule{Kind: Disk, Subject: "anns"}),
				failure(w.Silence(ctx, ann, Silence{Until: soon})), w.SetReceiver(ctx, ann, Receiver{}), w.DeleteReceiver(ctx, ann, "all"),
			},
			refusal.InvalidName: {w.SetReceiver(ctx, operator, Receiver{Name: "user:ann"})},
			refusal.InvalidParameter: {
				w.SetRule(ctx, operator, Rule{Kind: "x"}), w.SetRule(ctx, operator, Rule{Kind: Lag, Threshold: math.NaN()}),
				w.SetRule(ctx, operator, Rule{Kind: Lag, Subject: "*x"}), w.SetRule(ctx, operator, Rule{Kind: Damage, Threshold: 1}),
				failure(w.Silence(ctx, operator, Silence{})), failure(w.Silence(ctx, operator, Silence{Until: soon, Reason: "a\nb"})),
				w.SetReceiver(ctx, operator, Receiver{Name: "r", Channel: notify.Webhook, Address: "ftp://hook.test"}),
				w.SetReceiver(ctx, operator, Receiver{Name: "r", Channel: notify.Email, Address: "no-server@mq.test"}),
			},
			refusal.NotFound: {w.Take(ctx, operator, "x"), w.Unsilence(ctx, operator, "x"), w.Test(ctx, operator, "x"), w.ResetRule(ctx, operator, Disk, "")},
		} {
			for i, err := range errs {
				require.Error(t, err, "%v %d", reason, i)
				require.Equal(t, reason, refusal.Of(err).Reason, err.Error())
			}
		}
		list, _ := w.Receivers(ann)
		events, _, _ := w.opts.Broker.Audit.List(audit.Query{Limit: 10})
		require.Len(t, events, 4)
		shown, _ := json.Marshal([]any{list, events})
		require.NotContains(t, string(shown), "hush")
	})
}
