package amqp_test

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/journey"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// These tests are about what operators see of queues.

func shown[T any](r *rig, path string) (out T) {
	r.t.Helper()
	require.NoError(r.t, r.api("GET", path, nil, &out))
	return out
}

// awaitMetric waits for the value of the series whose name and labels match a pattern.
func (r *rig) awaitMetric(series string, value int64) {
	r.t.Helper()
	wanted := regexp.MustCompile(fmt.Sprintf(`(?m)^%s.*\} %d$`, series, value))
	testcluster.Until(r.t, func() error {
		response, err := http.Get("http://" + r.nodes[0].Addr() + "/metrics")
		require.NoError(r.t, err)
		defer response.Body.Close()
		if text, _ := io.ReadAll(response.Body); !wanted.Match(text) {
			return fmt.Errorf("the metrics lack %v", wanted)
		}
		return nil
	})
}

// counts requires that the queue, its group and the metrics agree.
func (r *rig) counts(queue string, ready, unacknowledged int64) {
	r.t.Helper()
	q, g := shown[queues.Description](r, "/queues/"+queue), shown[manage.Group](r, "/groups/"+queue)
	require.Equal(r.t, []int64{ready, unacknowledged, ready + unacknowledged}, []int64{q.Ready, q.Unacknowledged, g.Lag})
	r.awaitMetric(`rocketmq_consumer_ready_messages\{.*consumer_group="`+queue+`"`, ready)
	r.awaitMetric(`rocketmq_consumer_inflight_messages\{.*consumer_group="`+queue+`"`, unacknowledged)
	r.awaitMetric(`metaq_group_lag_messages\{group="`+queue+`"`, ready+unacknowledged)
}

// states returns the last step in the journey of each message of a queue, in the order of sending.
func (r *rig) states(queue string) (kinds []journey.Kind) {
	r.t.Helper()
	messages := shown[manage.Page[browse.Message]](r, "/topics/"+queue+"/messages").Items
	slices.SortFunc(messages, func(a, b browse.Message) int { return int(a.Position - b.Position) })
	for _, m := range messages {
		j := shown[journey.Journey](r, fmt.Sprintf("/messages/%s/%d/journey", m.Shard, m.Position))
		require.Len(r.t, j.Groups, 1)
		kinds = append(kinds, j.Groups[0].Steps[len(j.Groups[0].Steps)-1].Kind)
	}
	return kinds
}

func (r *rig) awaitMembers(group string, n int) {
	r.t.Helper()
	testcluster.Until(r.t, func() error {
		var g manage.Group
		err := r.api("GET", "/groups/"+group, nil, &g)
		if err == nil && g.Members != n {
			err = fmt.Errorf("the group has %d members", g.Members)
		}
		return err
	})
}

func (r *rig) awaitAlarms(kind alarm.Kind, firing int) {
	r.t.Helper()
	testcluster.Until(r.t, func() error {
		if list := shown[manage.Page[alarm.Alarm]](r, "/alarms?state=firing&kind="+string(kind)).Items; len(list) != firing {
			return fmt.Errorf("these alarms fire: %+v", list)
		}
		return nil
	})
}

func TestTheGroupOfAQueueTellsTheTruth(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, map[string]string{"sample-interval": "100ms"})
	require.NoError(t, r.api("POST", "/alarm-rules", map[string]any{"kind": alarm.NoConsumer, "threshold": 0, "for_seconds": 0}, nil))
	c := r.dial(0)
	c.declare("work", "x-max-priority", 2)
	c.publish("", "work", "a b c d")
	c.status("work")
	r.counts("work", 4, 0)
	require.Equal(t, slices.Repeat([]journey.Kind{journey.NoConsumer}, 4), r.states("work"))
	r.awaitAlarms(alarm.NoConsumer, 1)

	for range 3 {
		c.get("work", false)
	}
	c.send(&wire.BasicAck{DeliveryTag: 3})
	c.send(&wire.BasicReject{DeliveryTag: 1, Requeue: true})
	c.status("work")
	r.counts("work", 2, 1)
	require.Equal(t, []journey.Kind{journey.NoConsumer, journey.InFlight, journey.Passed, journey.NoConsumer}, r.states("work"))

	tag := c.consume("work", 1)
	c.expect("a'")
	r.awaitMembers("work", 1)
	r.counts("work", 1, 2)
	require.Equal(t, []journey.Kind{journey.InFlight, journey.InFlight, journey.Passed, journey.Waiting}, r.states("work"))
	r.awaitMetric(`metaq_group_members\{group="work"`, 1)
	r.awaitAlarms(alarm.NoConsumer, 0)

	var purged queues.Purged
	require.NoError(t, r.api("POST", "/queues/work/purge", nil, &purged))
	require.EqualValues(t, 1, purged.Messages)
	r.counts("work", 0, 2)

	call[*wire.BasicCancelOK](c, &wire.BasicCancel{ConsumerTag: tag})
	r.awaitMembers("work", 0)
	r.counts("work", 0, 2) // a cancelled consumer keeps its messages
}

func TestAConsumerStaysAMemberUnderANewLeader(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, nil)
	c := r.dial(0)
	for _, queue := range []string{"kept", "left"} {
		c.declare(queue)
		c.publish("", queue, "a")
	}
	c.consume("kept", 1)
	c.expect("a")
	tag := c.consume("left", 1)
	c.expect("a")
	r.awaitMembers("left", 1)
	call[*wire.BasicCancelOK](c, &wire.BasicCancel{ConsumerTag: tag})
	r.awaitMembers("left", 0)
	r.restart(1)
	r.restart(2)
	require.NoError(t, r.nodes.WaitHealthy())
	r.awaitMembers("kept", 1)
	left := shown[manage.Group](r, "/groups/left")
	require.Equal(t, []int64{0, 1}, []int64{int64(left.Members), left.Lag})
	c.close()
	r.awaitMembers("kept", 0)
}

func TestAResetUndoesAPurge(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial(0)
	c.declare("work")
	c.publish("", "work", "a b")
	c.status("work")
	require.NoError(t, r.api("POST", "/queues/work/purge", nil, nil))
	require.Empty(t, c.drain("work"))
	c.consume("work", 0)
	r.awaitMembers("work", 1)
	require.NoError(t, r.api("POST", "/groups/work/reset", map[string]any{"topic": "work", "to": "earliest"}, nil))
	c.expect("a b")
}

func TestQueuesAreListedAndDeletedThroughAnyNode(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, nil)
	require.NoError(t, r.api("POST", "/topics", map[string]any{"name": "older", "queues": 1}, nil))
	c, want := r.dial(1), []string{"older", "q1", "q2", "q3", "q4"}
	for i, name := range want {
		c.declare(name)
		for range i + 1 {
			c.publish("", name, "x")
		}
		c.status(name)
	}
	consumer := r.dial(2)
	tag := consumer.consume("q1", 1)
	consumer.expect("x")

	var got []string
	for page := (manage.Page[queues.Summary]{Next: "-"}); page.Next != ""; {
		page = shown[manage.Page[queues.Summary]](r, "/queues?limit=2&cursor="+url.QueryEscape(page.Next))
		require.Equal(t, len(want), page.Total)
		for _, q := range page.Items {
			got = append(got, fmt.Sprint(q.Name, " ", q.Ready, q.Unacknowledged, q.Consumers))
		}
	}
	require.Equal(t, []string{"older 1 0 0", "q1 1 1 1", "q2 3 0 0", "q3 4 0 0", "q4 5 0 0"}, got)
	require.Equal(t, tag, shown[queues.Description](r, "/queues/q1").Clients[0].Tag)

	require.NoError(t, r.api("DELETE", "/queues/older", nil, nil))
	require.EqualValues(t, 1, shown[manage.Topic](r, "/topics/older").Messages, "an adopted topic stays")
	require.Zero(t, shown[manage.Group](r, "/groups/older").Lag)
	require.NoError(t, r.api("DELETE", "/queues/q1", nil, nil))
	require.ErrorContains(t, r.api("GET", "/topics/q1", nil, nil), "there is no topic")
	require.ErrorContains(t, r.api("DELETE", "/queues/q1", nil, nil), "no queue 'q1'")
}
