package alarm

import (
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
	"github.com/metaqio/metaq/internal/usecases/approval"
)

func (s *Service) setApplications(list ...*approval.Application) {
	s.opts.Applications = func() iter.Seq[*approval.Application] { return slices.Values(list) }
}

// annsGroup is an application that dev has made for ann.
func annsGroup(state approval.State) *approval.Application {
	return &approval.Application{
		Request: approval.Request{Kind: approval.Group, Name: "anns", Owner: "ann", Purpose: "Caches", Rate: 10, MessageBytes: 1024, Members: 2},
		State:   state, Applicant: "dev", Version: "v1", Cost: approval.Cost{Deliveries: 10},
	}
}

// judgingApplication is judging with one application, and with a receiver for each of its people and for an unrelated one.
func judgingApplication(t *testing.T, a *approval.Application, test func(t *testing.T, w *watch)) {
	judging(t, func(t *testing.T, w *watch) {
		for _, user := range []string{"ann", "dev", "olga", "bob"} {
			require.NoError(t, w.SetReceiver(t.Context(), operator, Receiver{Name: user, Owner: user, Channel: notify.Webhook, Address: "http://hook.test/"}))
		}
		w.opts.Reviewers = func() []string { return []string{"olga"} }
		w.setApplications(a)
		test(t, w)
	})
}

func (w *watch) alarmOfAnns(t *testing.T, kind Kind) Alarm {
	a, err := w.Get(operator, key{kind, "group/anns"}.id())
	require.NoError(t, err)
	return a
}

func TestReviewersAreToldOfEachVersion(t *testing.T) {
	a, idle := annsGroup(approval.Pending), &sample.Sample{}
	judgingApplication(t, a, func(t *testing.T, w *watch) {
		reviewers := []string{"all firing group/anns", "olga firing group/anns"}
		require.Equal(t, reviewers, w.after(0, idle))
		require.Empty(t, w.after(time.Minute, idle))
		first := w.alarmOfAnns(t, ReviewPending)
		require.NoError(t, w.Take(t.Context(), operator, first.ID))

		a.Version, a.Cost.Deliveries, a.Previous = "v2", 45e6, &approval.Request{Rate: 7}
		require.Equal(t, reviewers, w.after(time.Minute, idle))
		second := w.alarmOfAnns(t, ReviewPending)
		require.Contains(t, second.Summary, "45000000 deliveries a second, until now 7 (version v2)")
		require.True(t, second.FiredAt.After(first.FiredAt), "receivers can tell it from a repetition")
		require.Empty(t, w.nextLeader(t).after(time.Minute, idle))

		a.State = approval.Ended
		for range calmSamples - 1 {
			require.Empty(t, w.after(0, idle))
		}
		require.Equal(t, []string{"all resolved group/anns", "olga resolved group/anns"}, w.after(0, idle))
	})
}

// nextLeader stores the alarms, and loads them into another watch.
func (w *watch) nextLeader(t *testing.T) *watch {
	changes, _ := w.unsaved()
	require.NoError(t, w.records.WriteAll(t.Context(), changes...))
	return w.load()
}

func TestApplicantsAreToldOfEachDecisionOnce(t *testing.T) {
	a, idle := annsGroup(approval.Rejected), &sample.Sample{}
	judgingApplication(t, a, func(t *testing.T, w *watch) {
		applicants := []string{"all firing group/anns", "ann firing group/anns", "dev firing group/anns"}
		decide := func(state, decision approval.State, want string) {
			a.State, a.Decision, a.Decided = state, decision, time.Now()
			require.Equal(t, applicants, w.after(time.Second, idle))
			told := w.alarmOfAnns(t, ApplicationDecided)
			require.Equal(t, []any{want, Resolved}, []any{told.Summary, told.State}, "a decision needs no attention")
		}
		decide(approval.Rejected, approval.Rejected, "A reviewer has rejected the application for group anns.")
		a.Reviewer, a.Comment = "olga", "Too many"
		decide(approval.Approved, approval.Rejected, "olga has rejected the change of group anns; the earlier approval stays. Comment: Too many")
		a.Applicant, applicants = "ann", applicants[:2]
		decide(approval.Approved, approval.Approved, "olga has approved the application for group anns. Comment: Too many")
		require.Empty(t, w.nextLeader(t).after(0, idle))
		for range 30 {
			require.Empty(t, w.after(time.Hour, idle))
		}
		require.Empty(t, w.alarms)
	})
}

func TestTheOwnerIsToldOfAnExceededDeclaration(t *testing.T) {
	consuming := func(rate, size float64, members int) *sample.Sample {
		return &sample.Sample{
			Topics: []sample.Topic{{Name: "T", InRate: rate, InByteRate: rate * size}},
			Groups: []sample.Group{{Name: "anns", Members: members, Topics: []sample.Subscription{{Topic: "T", OutRate: rate}}}},
		}
	}
	for want, exceeding := range map[string]*sample.Sample{
		"The rate of group anns is 25.0 messages a second; approved: 10":        consuming(25, 1024, 3),
		"The messages of group anns have 4096 bytes on average; approved: 1024": consuming(1, 4096+512, 2),
		"The number of members of group anns is 3; approved: 2":                 consuming(1, 1024, 3),
	} {
		judgingApplication(t, annsGroup(approval.Approved), func(t *testing.T, w *watch) {
			for range 2 {
				require.Empty(t, w.after(time.Hour, consuming(10, 1024, 2)), "exactly what was declared")
			}
			require.Empty(t, w.after(0, exceeding), "a burst")
			require.Equal(t, []string{"all firing group/anns", "ann firing group/anns"}, w.after(5*time.Minute, exceeding))
			require.Equal(t, want, w.alarmOfAnns(t, DeclarationExceeded).Summary)
			for range 2 * calmSamples {
				require.Empty(t, w.after(0, &sample.Sample{Missing: []string{"b"}}), "the load may be in that shard")
			}
		})
	}
}
