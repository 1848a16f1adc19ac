package client_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/metaqtest"
)

func TestAdminWorksInTheNamespace(t *testing.T) {
	srv, ctx := serverWith(t, 2, "of nobody"), within(t)
	c := quiet(t, srv.Addr(), client.WithNamespace("shop"))
	a := must(c.Admin(ctx))
	require.NoError(t, a.PutTopic(ctx, "T", admin.TopicConfig{ReadQueues: 1, WriteQueues: 1, Perm: 6}))
	topics := slices.DeleteFunc(must(a.Topics(ctx)), func(t admin.Topic) bool { return t.System })
	require.Len(t, topics, 1)
	require.Equal(t, "T", topics[0].Name)
	require.Len(t, must(a.TopicStats(ctx, "shop%T")), 1, "the full name does as well")
	q := must(a.TopicStats(ctx, "T"))[0].Queue
	sent := must(a.Send(ctx, q, admin.Outgoing{Keys: "k", Body: []byte("ours")}))[0]
	require.Equal(t, []string{"ours"}, bodiesIn(srv, "shop%T"))
	m := must(a.ByID(ctx, "T", sent.OffsetID))
	require.Equal(t, []admin.Message{m}, must(a.ByKey(ctx, "T", "k", false, 9)))
	require.Equal(t, []admin.Message{m}, must(a.Pull(ctx, q, 0, 9, "*", 0)).Messages)

	k, s := consume(t, c, "G", client.Subscribe("T", ""), client.BalanceBy(client.Fixed(client.Queue{Topic: "T", Broker: q.Broker})))
	require.Equal(t, "ours", string(s.next(t).Body))
	queues := must(a.Running(ctx, "G", c.ID(), false)).Queues
	subscribed := must(a.Members(ctx, "G")).Subscriptions
	require.Equal(t, "%RETRY%G", subscribed[0].Topic)
	require.NoError(t, k.Close())
	for i, name := range []string{q.Topic, m.Topic, queues[len(queues)-1].Topic, subscribed[1].Topic, must(a.Progress(ctx, "G"))[0].Topic} {
		require.Equal(t, "T", name, "name %d", i)
	}
	require.Equal(t, []admin.Track{{Group: "G", State: admin.TrackConsumed, Committed: 1, Pulled: 1}}, must(a.Track(ctx, m)))
	require.NoError(t, a.ApplyReset(ctx, "G", must(a.PlanReset(ctx, "G", "T", admin.Earliest()))))
	require.Zero(t, must(a.Offsets(ctx, "shop%G", "shop%T"))[0].Committed)

	require.NoError(t, a.DeleteGroup(ctx, "G", true))
	require.ErrorIs(t, a.DeleteGroup(ctx, "G", true), admin.ErrNotThere)
	require.NoError(t, a.DeleteTopic(ctx, "T"))
	require.ErrorIs(t, a.DeleteTopic(ctx, "T"), admin.ErrNotThere)
	require.Equal(t, []string{"of nobody"}, bodiesIn(srv, "T"))
}

func TestAdminSeesTimersAndTransactionsOfItsNamespace(t *testing.T) {
	srv, ctx := metaqtest.Start(t), within(t)
	var a *admin.Client
	for _, ns := range []string{"", "other", "shop"} {
		c := quiet(t, srv.Addr(), client.WithNamespace(ns))
		p := producer(t, c, client.ProducerGroup("P"), always(client.Undecided))
		must(p.Send(ctx, &client.Message{Topic: "T", Delay: time.Hour}))
		_, err := p.SendInTransaction(ctx, toT(ns), func(context.Context, string) error { return client.ErrUndecided })
		require.ErrorIs(t, err, client.ErrUndecided)
		a = must(c.Admin(ctx))
	}
	producers := must(a.Producers(ctx))
	require.Len(t, producers, 1)
	require.Equal(t, "P", producers[0].Group)
	timers, _, err := a.Timers(ctx, "", 1)
	require.NoError(t, err)
	require.Equal(t, "T", timers[0].Topic)
	require.NoError(t, a.RecallTimer(ctx, timers[0]))
	open, _, err := a.Transactions(ctx, "", 1)
	require.NoError(t, err)
	require.Equal(t, "P", open[0].Group)
	require.NoError(t, a.EndTransaction(ctx, open[0], true))
	srv.Advance(2 * time.Hour)
	require.Equal(t, []string{"shop"}, bodiesIn(srv, "shop%T"))
}
