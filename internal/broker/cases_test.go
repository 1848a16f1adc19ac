package broker

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// Tests named after the reports of internal/testing/archtest/testdata/cases.md that no other test of this package proves.

// Each cause for which nothing can be stored has a text of its own.
func TestC028EachCauseHasItsOwnText(t *testing.T) {
	causes := map[string]error{"disk": shard.ErrFull, "shutting down": shard.ErrStopped, "lead": shard.ErrNotLeader, "busy": shard.ErrBusy, "limit": shard.ErrTooLarge}
	causes["limit"] = fmt.Errorf("%w: the limit", shard.ErrTooLarge)
	for word, err := range causes {
		e := refusal.Of(err)
		require.Contains(t, e.Text, word)
		for other := range causes {
			if other != word {
				require.NotContains(t, e.Text, other, "%s says what is another cause", e.Text)
			}
		}
	}
	require.Equal(t, refusal.Unavailable, refusal.Of(shard.ErrFull).Reason)
	b := benchBroker(t)
	c := *b.Config()
	c.DiskStopUse = -1
	b.Configure(c)
	b.retention.WatchDisk()
	_, err := b.sending.Send(t.Context(), admittedSend, &sending.Request{Topic: []byte("T"), MaxReconsume: -1})
	require.ErrorContains(t, err, "the disk of the broker is")
	c.DiskStopUse = 2
	c.Permission = config.PermRead
	b.Configure(c)
	b.retention.WatchDisk()
	require.NoError(t, b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "Ordered", ReadQueues: 1, WriteQueues: 1, Perm: 6, Order: true}))
	_, err = b.sending.Send(t.Context(), admittedSend, &sending.Request{Topic: []byte("Ordered"), MaxReconsume: -1})
	require.ErrorContains(t, err, "sending message is forbidden")
	require.NotContains(t, err.Error(), "disk")
}

// What a heartbeat costs depends on what is in it, and not on how many topics, groups and clients there are.
func TestC111AHeartbeatCostsWhatIsInIt(t *testing.T) {
	cost := func(others int) float64 {
		b := benchBroker(t)
		var commands []entry.Command
		for i := range others {
			commands = append(commands, &entry.PutTopic{Topic: entry.Topic{Name: fmt.Sprint("T", i), ReadQueues: 1, WriteQueues: 1, Perm: 6}})
		}
		for len(commands) > 0 {
			n := min(len(commands), 500)
			require.NoError(t, b.store.Do(t.Context(), commands[:n]...))
			commands = commands[n:]
		}
		beat := func(id int, group string) func() {
			client := &clients.Client{ID: fmt.Sprint("c", id), Peer: quiet{}}
			return func() {
				h := &clients.Heartbeat{Producers: []string{"P"}, Consumers: []*clients.Consumer{{Group: group}}}
				for i := range 5 {
					h.Consumers[0].Subscriptions = append(h.Consumers[0].Subscriptions, clients.Subscription{
						Topic: fmt.Sprint("T", i), Type: "SQL92", Expression: "a > 1 AND b = 'x'", Version: 1,
					})
				}
				p := b.testPass()
				p.Begin(&shard.Batch{})
				p.b.Clients.Beat(client, h)
				p.End()
			}
		}
		for i := range others {
			beat(i, fmt.Sprint("Other", i%100))()
		}
		one := beat(others, "Mine")
		one()
		return testing.AllocsPerRun(50, one)
	}
	few, many := cost(20), cost(3000)
	require.InDelta(t, few, many, 3, "allocations of one heartbeat")
	require.Less(t, many, 200.0)
}
