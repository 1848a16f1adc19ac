package server_test

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// broadcastMember is a consumer of topic T that counts its deliveries.
type broadcastMember struct {
	*client.Client
	deliveries atomic.Int64
	hold       sync.RWMutex // locked to block the handlers
	failing    atomic.Bool  // a first attempt is postponed, and the second one is given up
	retries    sync.Map     // the shards from which retries were consumed
}

func joinBroadcast(t *testing.T, all []*member, group, name string, opts ...client.ConsumerOption) *broadcastMember {
	c, err := client.New(all[0].addr+";"+all[1].addr+";"+all[2].addr, client.WithName(name), client.WithLogger(nil), client.WithTimeout(time.Minute))
	require.NoError(t, err)
	m := &broadcastMember{Client: c}
	_, err = c.Consumer(group, func(_ context.Context, d *client.Delivery) error {
		m.hold.RLock()
		defer m.hold.RUnlock()
		m.deliveries.Add(1)
		switch failing := m.failing.Load(); {
		case failing && d.Attempt == 1:
			return client.Later(time.Second)
		case failing:
			return client.DeadLetter(nil)
		case d.Property(clients.PropertyMember) != "":
			m.retries.Store(d.Broker, true)
		}
		return nil
	}, append(opts, client.Subscribe("T", ""), client.Broadcast(), client.FromFirst(), client.CommitEvery(20*time.Millisecond))...)
	require.NoError(t, err)
	return m
}

// awaitDeliveries waits for at least so many: an election may repeat some.
func (m *broadcastMember) awaitDeliveries(t *testing.T, n int64) {
	t.Helper()
	until(t, func() error { return unless(m.deliveries.Load() >= n, m.ID(), m.deliveries.Load()) })
}

// awaitBroadcasters waits until the members of a group are as described: name, whether connected, lag, and whether a reset is pending.
func awaitBroadcasters(t *testing.T, m *member, group string, want ...string) {
	t.Helper()
	until(t, func() error {
		var page manage.Page[manage.Broadcaster]
		err := apiUser{t: t}.try(m, "GET /groups/"+group+"/broadcasters", nil, &page)
		var got []string
		for _, b := range page.Items {
			_, name, _ := strings.Cut(b.Member, "@")
			got = append(got, fmt.Sprint(name, " ", b.Connected, " ", b.Lag, " ", b.ResetPending))
		}
		return unless(err == nil && page.Missing == nil && slices.Equal(got, want), err, got)
	})
}

func resetBroadcast(t *testing.T, m *member, group string, r manage.Reset) (moves manage.Moves) {
	t.Helper()
	r.Topic = "T"
	until(t, func() error { return apiUser{t: t}.try(m, "POST /groups/"+group+"/reset", r, &moves) })
	return moves
}

func TestBroadcastMembersHaveLagResetsAndRetriesOnThreeShards(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	checkStoredBroadcastProgress(t, all)
	checkBroadcastRetries(t, all)
}

func sendToEachShard(t *testing.T, m *member) {
	for _, shard := range threeShards {
		m.at(shard).sends(t, "T")
	}
}

// moveSecondLeader gives the second shard another leader.
func moveSecondLeader(t *testing.T, all []*member) {
	leader := memberAt(all, awaitPlaces(t, all).Shards[1].Leader)
	o := all[0].cluster.Operator()
	o.Shard = "broker-b"
	operate(t, func(ctx context.Context) (string, error) {
		return o.MoveLeader(ctx, all[(slices.Index(all, leader)+1)%3].addr, false)
	})
}

func checkStoredBroadcastProgress(t *testing.T, all []*member) {
	first := all[0]
	first.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("T", "1", "")...)
	first.does(t, protocol.ReqUpdateAndCreateSubscriptiongroup, `{"groupName":"G","attributes":{"+broadcast.progress":"server"}}`)
	everywhere(t, all, func(b *broker.Broker) bool { _, ok := b.Group("G"); return ok })
	send := func() { sendToEachShard(t, first) }
	send()
	until(t, func() error {
		err := apiUser{t: t}.try(first, "POST /groups/G/reset", manage.Reset{Topic: "T", To: "1h"}, nil)
		return unless(err != nil && strings.Contains(err.Error(), "would move nobody"), err)
	})

	committing, pulling := joinBroadcast(t, all, "G", "a", client.ProgressOnServer()), joinBroadcast(t, all, "G", "b")
	defer committing.Close()
	defer pulling.Close()
	awaitBroadcasters(t, all[1], "G", "a true 0 false", "b true 0 false")
	committing.awaitDeliveries(t, 3)
	pulling.awaitDeliveries(t, 3)
	awaitOffsets(t, first, "G", committing.ID(), 1)
	committing.hold.Lock()
	release := sync.OnceFunc(committing.hold.Unlock)
	defer release()
	send()
	awaitBroadcasters(t, all[1], "G", "a true 3 false", "b true 0 false")
	requireLag(t, all, threeShards, 3) // of the slowest member
	until(t, func() error {
		pages := all[0].page(t, "/metrics") + all[1].page(t, "/metrics") + all[2].page(t, "/metrics")
		return unless(len(slices.DeleteFunc(strings.Split(pages, "\n"), func(line string) bool {
			return !strings.HasPrefix(line, "metaq_broadcast_member_lag_messages") || !strings.Contains(line, committing.ID()) || !strings.HasSuffix(line, " 1")
		})) == 3)
	})
	release()
	awaitBroadcasters(t, all[1], "G", "a true 0 false", "b true 0 false")

	moves := resetBroadcast(t, all[2], "G", manage.Reset{To: "1h", DryRun: true})
	require.Equal(t, []manage.MemberMove{{Member: committing.ID(), Connected: true, Repeated: 6}, {Member: pulling.ID(), Connected: true, Repeated: 6}}, moves.Members)
	require.EqualValues(t, 12, moves.Repeated)
	require.EqualValues(t, 6, resetBroadcast(t, all[2], "G", manage.Reset{To: "1h", Member: pulling.ID()}).Repeated)
	pulling.awaitDeliveries(t, 12)

	// An absent member has a lag of its own, and follows a reset after a change of leaders.
	require.NoError(t, committing.Close())
	resetBroadcast(t, all[2], "G", manage.Reset{To: "1h"})
	pulling.awaitDeliveries(t, 18)
	moveSecondLeader(t, all)
	awaitBroadcasters(t, all[1], "G", "a false 6 true", "b true 0 false")
	requireLag(t, all, threeShards, 0)
	back := joinBroadcast(t, all, "G", "a", client.ProgressOnServer())
	defer back.Close()
	back.awaitDeliveries(t, 6)
	awaitBroadcasters(t, all[1], "G", "a true 0 false", "b true 0 false")

	require.NoError(t, back.Close())
	require.NoError(t, pulling.Close())
	send()
	requireLag(t, all, threeShards, 0) // the resets have left the group no offsets of its own
}

// checkBroadcastRetries uses a group whose progress the server does not store. Each shard has three messages of T.
func checkBroadcastRetries(t *testing.T, all []*member) {
	all[0].does(t, protocol.ReqUpdateAndCreateSubscriptiongroup, `{"groupName":"R","attributes":{"+broadcast.retry":"member"}}`)
	everywhere(t, all, func(b *broker.Broker) bool { _, ok := b.Group("R"); return ok })
	healthy, broken := joinBroadcast(t, all, "R", "c"), joinBroadcast(t, all, "R", "d")
	defer healthy.Close()
	defer broken.Close()
	healthy.awaitDeliveries(t, 9)
	broken.awaitDeliveries(t, 9)
	awaitBroadcasters(t, all[1], "R", "c true 0 false", "d true 0 false")
	api := apiUser{t: t}

	// The history has the offsets that undo the reset of a member.
	resetBroadcast(t, all[2], "R", manage.Reset{To: "2", Member: healthy.ID()})
	healthy.awaitDeliveries(t, 12)
	until(t, func() error {
		var page manage.Page[audit.Event]
		err := api.try(all[1], "GET /audit?limit=100", nil, &page)
		return unless(slices.ContainsFunc(page.Items, func(e audit.Event) bool { return e.Name == "R@"+healthy.ID() && e.Before == `{"T":{"0":3}}` }), err, page)
	})

	broken.failing.Store(true)
	sendToEachShard(t, all[0])
	moveSecondLeader(t, all)
	for _, shard := range threeShards {
		until(t, func() error {
			var page manage.Page[struct{ Shard string }]
			err := api.try(all[1], "GET /dead-letters/R", nil, &page)
			return unless(slices.Contains(page.Items, struct{ Shard string }{shard}), err, page)
		})
	}
	broken.failing.Store(false)
	until(t, func() error { return api.try(all[2], "POST /dead-letters/R/resend", struct{}{}, nil) })
	for _, shard := range threeShards {
		until(t, func() error { _, ok := broken.retries.Load(shard); return unless(ok, shard) })
		_, ok := healthy.retries.Load(shard)
		require.False(t, ok, "the retry of another member")
	}
	awaitBroadcasters(t, all[1], "R", "c true 0 false", "d true 0 false")
}

// awaitOffsets waits until a member is at an offset in all three queues of T.
func awaitOffsets(t *testing.T, m *member, group, id string, want int64) {
	t.Helper()
	until(t, func() error {
		var page manage.Page[manage.Progress]
		err := apiUser{t: t}.try(m, "GET /groups/"+group+"/offsets/T?member="+url.QueryEscape(id), nil, &page)
		return unless(err == nil && len(page.Items) == 3 && !slices.ContainsFunc(page.Items, func(p manage.Progress) bool { return p.Offset != want }), err, page)
	})
}
