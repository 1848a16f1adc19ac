package server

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
	"github.com/metaqio/metaq/internal/operations/manage"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// broadcastMember is a consumer of topic T that counts its deliveries.
type broadcastMember struct {
	*client.Client
	deliveries atomic.Int64
	hold       sync.RWMutex // locked to block the handlers
}

func joinBroadcast(t *testing.T, all []*member, group, name string, opts ...client.ConsumerOption) *broadcastMember {
	c, err := client.New(all[0].addr+";"+all[1].addr+";"+all[2].addr, client.WithName(name), client.WithLogger(nil), client.WithTimeout(time.Minute))
	require.NoError(t, err)
	m := &broadcastMember{Client: c}
	_, err = c.Consumer(group, func(context.Context, *client.Delivery) error {
		m.hold.RLock()
		defer m.hold.RUnlock()
		m.deliveries.Add(1)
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

func TestBroadcastMembersHaveLagAndResetsOnThreeShards(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	first := all[0]
	first.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("T", "1", "")...)
	first.does(t, protocol.ReqUpdateAndCreateSubscriptiongroup, `{"groupName":"G","attributes":{"+broadcast.progress":"server"}}`)
	everywhere(t, all, func(b *broker.Broker) bool { _, ok := b.Group("G"); return ok })
	send := func() {
		for _, shard := range threeShards {
			first.at(shard).sends(t, "T")
		}
	}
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
	leader := memberAt(all, awaitPlaces(t, all).Shards[1].Leader)
	o := first.cluster.Operator()
	o.Shard = "broker-b"
	operate(t, func(ctx context.Context) (string, error) {
		return o.MoveLeader(ctx, all[(slices.Index(all, leader)+1)%3].addr, false)
	})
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

// awaitOffsets waits until a member is at an offset in all three queues of T.
func awaitOffsets(t *testing.T, m *member, group, id string, want int64) {
	t.Helper()
	until(t, func() error {
		var page manage.Page[manage.Progress]
		err := apiUser{t: t}.try(m, "GET /groups/"+group+"/offsets/T?member="+url.QueryEscape(id), nil, &page)
		return unless(err == nil && len(page.Items) == 3 && !slices.ContainsFunc(page.Items, func(p manage.Progress) bool { return p.Offset != want }), err, page)
	})
}
