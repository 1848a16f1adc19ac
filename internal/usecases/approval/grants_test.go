package approval

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/usecases/access"
)

// addTeams adds ada and bob with the services ada-app and bob-app.
func (r *rig) addTeams() {
	_, err := r.opts.Access.Init(r.t.Context(), root, "root")
	require.NoError(r.t, err)
	for _, name := range []string{"ada", "bob"} {
		_, err = r.opts.Access.AddUser(r.t.Context(), root, access.NewUser{Name: name, Role: broker.Developer})
		require.NoError(r.t, err)
		_, err = r.opts.Access.AddService(r.t.Context(), root, access.NewService{Name: name + "-app", Owner: name})
		require.NoError(r.t, err)
	}
}

func (r *rig) authenticate() {
	c := *r.b.Config()
	c.Authentication = config.AuthenticationObserved
	r.b.Configure(c)
}

// may lists the services that may publish to a topic or, with a group, consume it.
func (r *rig) may(topic, group string) (users string) {
	r.t.Helper()
	for _, user := range []string{"ada-app", "bob-app"} {
		q := admission.Question{User: user, Action: "Pub", Topic: topic, Group: group}
		if group != "" {
			q.Action = "Sub"
		}
		v, err := r.b.Explain(q)
		require.NoError(r.t, err)
		if v.Allowed {
			users += user
		}
	}
	return users
}

func ownedBy(owner string, q Request) Request {
	q.Owner = owner
	return q
}

func TestRightsFollowAnApplication(t *testing.T) {
	r, ctx := newRig(t)
	r.addTeams()
	r.authenticate()
	r.set(Environment{Mode: Controlled, TermDays: 30})
	r.refused("ada-app is a service")(r.Apply(ctx, ada, ownedBy("ada-app", request(Topic, "T", 1))))
	r.is(Pending)(r.Apply(ctx, ada, request(Topic, "T", 1e6)))
	require.Empty(t, r.may("T", ""))
	r.is(Approved)(r.Approve(ctx, root, Topic, "T", Verdict{}))
	r.refused("it is approved")(r.Approve(ctx, root, Topic, "T", Verdict{}))
	require.Equal(t, []string{"ada-app", "", ""}, []string{r.may("T", ""), r.may("U", ""), r.may("T", "G")})
	r.is(Approved)(r.Apply(ctx, ada, request(Group, "G", 1)))
	require.Equal(t, "ada-app", r.may("T", "G"))

	r.is(Pending)(r.Apply(ctx, ada, ownedBy("bob", request(Topic, "T", 2e6))))
	require.Equal(t, "ada-app", r.may("T", ""), "a pending change has no effect")
	r.is(Approved)(r.Reject(ctx, root, Topic, "T", Verdict{}))
	r.is(Approved)(r.Apply(ctx, ada, request(Topic, "T", 1)))
	r.is(Approved)(r.Transfer(ctx, ada, Topic, "T", "bob"))
	require.Equal(t, "bob-app", r.may("T", ""))
	r.is(Ended)(r.End(ctx, bob, Topic, "T"))
	require.Empty(t, r.may("T", ""))
	r.is(Approved)(r.Renew(ctx, bob, Topic, "T"))
	require.Equal(t, "bob-app", r.may("T", ""))
	r.pass(23)
	r.pass(7)
	require.Zero(t, grants.Len(r.records))
	r.is(Approved)(r.Renew(ctx, bob, Topic, "T"))
	require.Equal(t, "bob-app", r.may("T", ""))
}

func TestNoDeveloperTakesTheRightsOfOthersWithoutAReviewer(t *testing.T) {
	// Each way ends with bob's request for the topic or group T, which he has not made for himself.
	forAda := func(r *rig, ctx context.Context) {
		r.is(Approved)(r.Apply(ctx, bob, ownedBy("ada", request(Topic, "T", 1))))
	}
	ways := map[string]func(r *rig, ctx context.Context) (Application, error){
		"adoption": func(r *rig, ctx context.Context) (Application, error) {
			require.NoError(t, r.send("P", "T"))
			return r.Adopt(ctx, bob, request(Topic, "T", 1))
		},
		"change by the applicant": func(r *rig, ctx context.Context) (Application, error) {
			forAda(r, ctx)
			return r.Apply(ctx, bob, ownedBy("bob", request(Topic, "T", 1)))
		},
		"end and adoption": func(r *rig, ctx context.Context) (Application, error) {
			forAda(r, ctx)
			r.is(Ended)(r.End(ctx, bob, Topic, "T"))
			return r.Adopt(ctx, bob, request(Topic, "T", 1))
		},
		"renewal of what others have made since": func(r *rig, ctx context.Context) (Application, error) {
			r.is(Pending)(r.Apply(ctx, bob, request(Topic, "T", 1e6)))
			r.is(Ended)(r.End(ctx, bob, Topic, "T"))
			require.NoError(t, r.send("P", "T"))
			r.set(Environment{Mode: Open, Rules: []Rule{}})
			return r.Renew(ctx, bob, Topic, "T")
		},
		"dead letters of a deleted group": func(r *rig, ctx context.Context) (Application, error) {
			require.NoError(t, r.send("P", "%DLQ%T"))
			return r.Apply(ctx, bob, request(Group, "T", 1))
		},
	}
	for name, way := range ways {
		for _, state := range []State{Approved, Pending} { // without and with authentication
			t.Run(name+"/"+string(state), func(t *testing.T) {
				r, ctx := newRig(t)
				if state == Pending {
					r.authenticate()
				}
				a := r.is(state)(way(r, ctx))
				granted := func() bool { _, ok := grants.Get(r.records, "bob/"+a.Kind.key("T")); return ok }
				require.False(t, granted())
				r.is(state)(r.Renew(ctx, bob, a.Kind, "T"))
				r.is(state)(r.apply(ctx, bob, a.Request, map[Kind]string{Topic: "adopt", Group: "apply"}[a.Kind]))
				require.False(t, granted(), "asking twice does not help")
				r.is(Approved)(r.approveAsRead(a.Kind, "T"))
				require.True(t, granted())
				require.Equal(t, 1, grants.Len(r.records))
			})
		}
	}
	r, ctx := newRig(t)
	forAda(r, ctx)
	r.is(Approved)(r.Apply(ctx, bob, ownedBy("ada", request(Topic, "U", 1))))
	require.Equal(t, Withheld, r.is(Approved)(r.Transfer(ctx, bob, Topic, "U", "bob")).Rights)
	r.authenticate()
	r.refused("the rights would pass from ada to bob")(r.Transfer(ctx, bob, Topic, "T", "bob"))
}

func TestASubscriptionNeedsAReviewerAndCoversOneGroup(t *testing.T) {
	r, ctx := newRig(t)
	r.addTeams()
	q := request(Subscription, "T@G", 1)
	r.refused("no topic T")(r.Apply(ctx, bob, q))
	for name, want := range map[string]string{"T": "TOPIC@GROUP", "T@a*b": "character", "@G": "topic", "%DLQ%G@G": "belongs to the server"} {
		r.refused(want)(r.Apply(ctx, bob, request(Subscription, name, 1)))
	}
	r.is(Approved)(r.Apply(ctx, ada, request(Topic, "T", 1)))
	r.is(Approved)(r.Apply(ctx, bob, request(Group, "G", 1)))
	r.is(Approved)(r.Apply(ctx, bob, request(Group, "H", 1)))
	r.is(Pending)(r.Apply(ctx, bob, q))
	r.is(Pending)(r.Renew(ctx, bob, Subscription, q.Name))
	require.Empty(t, r.may("T", "G"))
	r.pass(1)
	require.Len(t, r.NewSubscriptions(), 1)
	r.is(Approved)(r.Approve(ctx, root, Subscription, q.Name, Verdict{}))
	require.Equal(t, []string{"bob-app", "", "ada-app"}, []string{r.may("T", "G"), r.may("T", "H"), r.may("T", "")})
	require.Len(t, r.NewSubscriptions(), 1)
	r.pass(1)
	require.Empty(t, r.NewSubscriptions())

	q.Rate = 2
	r.is(Approved)(r.Apply(ctx, bob, q))
	r.refused("only an operator")(r.Transfer(ctx, bob, Subscription, q.Name, "ada"))
	r.is(Ended)(r.End(ctx, bob, Subscription, q.Name))
	require.Empty(t, r.may("T", "G"))
	r.is(Pending)(r.Renew(ctx, bob, Subscription, q.Name))
	r.is(Approved)(r.Approve(ctx, root, Subscription, q.Name, Verdict{}))

	require.NoError(t, r.b.Admin(root).DeleteTopic(ctx, "T"))
	r.pass(0)
	r.is(Ended)(r.Get(bob, Subscription, q.Name))
	require.Empty(t, r.may("T", "G"))
	r.pass(closedDays + 1)
	r.refused("no application")(r.Get(bob, Subscription, q.Name))
}

func TestANewLeaderReconcilesWhatAnOlderReleaseHasStored(t *testing.T) {
	r, ctx := newRig(t)
	old := map[string]Application{
		"made":     {State: Approved},
		"ended":    {State: Ended, Lapsed: true},
		"adopted":  {State: Approved, Adopted: true},
		"rejected": {State: Approved, Inherited: true, Reviewer: "root"},
		"reviewed": {State: Approved, Adopted: true, Reviewer: "root", Findings: []Finding{{Rule: checkAdoption}}},
	}
	for name, a := range old {
		a.Request = ownedBy("ada", request(Topic, name, 1))
		require.NoError(t, r.records.Write(ctx, applications.Put(Topic.key(name), a)))
	}
	require.NoError(t, r.records.Write(ctx, grants.Put("ada/topic/ended", true), grants.Put("bob/topic/made", true)))
	changed, ended := grants.Changed(r.records), make(chan error)
	running, stop := context.WithCancel(ctx)
	go func() { ended <- r.Run(running) }()
	select {
	case <-changed:
	case <-time.After(time.Minute):
	}
	stop()
	require.NoError(t, <-ended)
	var keys []string
	for row := range grants.Ascend(r.records, "") {
		keys = append(keys, row.Key)
	}
	require.Equal(t, []string{"ada/topic/made", "ada/topic/reviewed"}, keys)
	require.Equal(t, Withheld, r.is(Approved)(r.Get(ada, Topic, "adopted")).Rights)
}

func TestAReviewerDecidesOnAProducerGroupThatOthersUse(t *testing.T) {
	r, ctx := newRig(t)
	r.addTeams()
	r.opts.ProducerUsers = func(string) []string { return []string{"ada-app"} }
	r.is(Approved)(r.Apply(ctx, ada, request(Producer, "own", 1)))
	require.Contains(t, r.is(Pending)(r.Apply(ctx, bob, request(Producer, "shared", 1))).Findings[0].Problem, "in use by ada-app")
	require.Empty(t, r.is(Approved)(r.Approve(ctx, root, Producer, "shared", Verdict{})).Rights)
	require.Zero(t, grants.Len(r.records))
}

func TestTheDeadLettersOfAnotherOwnerKeepTheNameOfTheirGroup(t *testing.T) {
	r, ctx := newRig(t)
	r.is(Approved)(r.Apply(ctx, ada, request(Group, "G", 1)))
	require.NoError(t, r.send("P", "%DLQ%G"))
	r.is(Ended)(r.End(ctx, ada, Group, "G"))
	require.NoError(t, r.b.Admin(root).DeleteGroupOn(ctx, "G", "", true))
	_, err := r.Apply(ctx, bob, request(Group, "G", 1))
	require.ErrorContains(t, err, "has left dead letters, which are not for bob")
	r.is(Approved)(r.Apply(ctx, ada, request(Group, "G", 1)))
}
