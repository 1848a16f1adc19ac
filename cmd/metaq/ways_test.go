package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// topicChange is a change of an ordered topic with two queues on each of two shards.
type topicChange struct {
	name             string
	queues           int32
	attribute, value string
	kafka            [2]string // the same as a setting of Kafka
	loses            []string  // these pending states
}

var awaitedStates = []string{"unread", "leased", "unforwarded"}

var topicChanges = []topicChange{
	{name: "fewer", queues: 1, loses: []string{"unread", "ungrouped", "leased", "unforwarded", "half", "kept"}},
	{name: "more", queues: 3},
	{name: "time", attribute: "retention.time", value: "1s", kafka: [2]string{"retention.ms", "1000"}, loses: append([]string{"kept"}, awaitedStates...)},
	{name: "size", attribute: "retention.bytes", value: "1", kafka: [2]string{"retention.bytes", "1"}, loses: append([]string{"kept"}, awaitedStates...)},
	{name: "compaction", attribute: "cleanup.policy", value: "COMPACTION", kafka: [2]string{"cleanup.policy", "compact"}, loses: awaitedStates},
}

// wayCell is a topic for one way, one change and one state.
type wayCell struct {
	shapeCell
	topicChange
	kafkaAddr string
}

// pick returns the text for a change of the queues, or that for one of an attribute.
func (c wayCell) pick(queues, attribute string) string {
	if c.queues > 0 {
		return fmt.Sprintf(queues, c.queues)
	}
	return fmt.Sprintf(attribute, c.attribute, c.value)
}

func (c wayCell) command(line string) error {
	if code, _, stderr := metaq(append(strings.Fields(c.fill(line)), "--server", c.server, "--timeout", "1m")...); code != exitDone {
		return errors.New(stderr)
	}
	return nil
}

type changeWay struct {
	play func(wayCell) error
	// lacks names the changes that the way cannot make, and spares those after which nothing is refused.
	lacks, spares []string
}

var changeWays = map[string]changeWay{
	"command": {play: func(c wayCell) error {
		return c.command("topic update @ " + c.pick("--queues %d", "--attribute %s=%s"))
	}},
	"API": {play: func(c wayCell) error {
		return c.request("PATCH /topics/"+c.topic+" "+c.pick(`{"queues":%d}`, `{"attributes":{%q:%q}}`), nil)
	}},
	"definitions": {play: func(c wayCell) error {
		return c.command("definitions import " + c.saved(c.fill("topics:\n  - {name: @, ordered: true, "+c.pick("queues: %d", "queues: 2, attributes: {%s: %q}")+"}\n")))
	}},
	"mqadmin": {play: func(c wayCell) error {
		config := admin.TopicConfig{ReadQueues: cmp.Or(c.queues, 2), WriteQueues: cmp.Or(c.queues, 2), Perm: admin.PermRead | admin.PermWrite, Order: true}
		if c.attribute != "" {
			config.Attributes = map[string]string{c.attribute: c.value}
		}
		return c.connectAdmin().PutTopic(c.t.Context(), c.topic, config)
	}},
	"console": {play: func(c wayCell) error {
		form, _ := url.ParseQuery(c.pick("read-queues=%d&write-queues=%[1]d", "attribute.%s=%s"))
		answer, err := http.PostForm("http://"+c.server+"/console/topics/"+c.topic+"/edit", form) //nolint:noctx // the test has a time limit
		require.NoError(c.t, err)
		defer answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			page, _ := io.ReadAll(answer.Body)
			return errors.New(string(page))
		}
		return nil
	}},
	// An approval leaves the read queues, and counts retention in hours.
	"approval": {lacks: []string{"time", "size", "compaction"}, spares: []string{"fewer"}, play: func(c wayCell) error {
		request := `{"kind":"topic","name":"@","owner":"shop","purpose":"orders","rate":1`
		return cmp.Or(c.request(c.fill("POST /applications/adopt "+request+"}"), nil), c.request(c.fill(fmt.Sprintf(`POST /applications %s,"queues":%d}`, request, c.queues)), nil))
	}},
	// A retention that a tool of Kafka sets is meant.
	"Kafka": {lacks: []string{"fewer"}, spares: []string{"time", "size", "compaction"}, play: func(c wayCell) error {
		conn, err := kafkatest.Dial(c.kafkaAddr)
		require.NoError(c.t, err)
		defer conn.Close()
		if c.queues > 0 {
			r, err := kafkatest.Do[*kmsg.CreatePartitionsResponse](conn, &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: c.topic, Count: 2 * c.queues}}})
			require.NoError(c.t, err)
			return errorWithText(r.Topics[0].ErrorCode, r.Topics[0].ErrorMessage)
		}
		r, err := kafkatest.Do[*kmsg.IncrementalAlterConfigsResponse](conn, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: c.topic, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: c.kafka[0], Value: &c.kafka[1]}},
		}}})
		require.NoError(c.t, err)
		return errorWithText(r.Resources[0].ErrorCode, r.Resources[0].ErrorMessage)
	}},
}

func errorWithText(code int16, text *string) error {
	if code == 0 {
		return nil
	}
	return errors.New(strconv.Itoa(int(code)) + " " + kafkatest.Text(text))
}

func startWithKafkaPorts(t *testing.T, settings map[string]string) (nodes testcluster.Cluster) {
	var folders []string
	for range 3 {
		folders = append(folders, t.TempDir()) // first, so that they outlast the nodes
	}
	for range folders {
		nodes = append(nodes, testcluster.NewNode(t))
	}
	for i, n := range nodes {
		own := map[string]string{"data": folders[i], "segment-bytes": "16MiB", "disk-stop-use": "100", "disk-max-use": "100", "durability": "async"}
		maps.Copy(own, settings)
		n.Start(t.Context(), testcluster.Config{Join: nodes, Settings: own, Kafka: true, Configure: func(o *server.Options) { o.Log = slog.New(slog.DiscardHandler) }})
	}
	for _, n := range nodes {
		n.WaitOpen()
	}
	require.NoError(t, nodes.WaitHealthy())
	return nodes
}

func (c shapeCell) plantState() {
	c.run("topic create @ --queues 2 --order", skipAll+" --create-group")
	c.run(c.plant...)
}

func (c shapeCell) awaitState() {
	c.until(c.fill("topic delete @ --dry-run"), c.fill(cmp.Or(c.shown, "nothing is pending")))
}

func TestEachWayMeetsEachChangeAndEachPendingState(t *testing.T) {
	nodes := startWithKafkaPorts(t, map[string]string{"shards": "2", "shard-drain-time": "1h", "transaction-timeout": "1h"})
	address := nodes[1].Addr()
	testcluster.WaitPreferredLeaders(t, address, 2)
	var count atomic.Int32
	cellOf := func(t *testing.T, state pendingState, parts ...string) shapeCell {
		return shapeCell{&live{t: t, server: address}, state, strings.Join(append(parts, state.name), "-")}
	}

	for _, state := range pendingStates {
		cellOf(t, state, "settings").plantState()
	}
	for _, state := range pendingStates {
		cellOf(t, state, "settings").awaitState()
	}
	l := &live{t: t, server: address}
	refused := l.request(`PATCH /settings {"retention-unconsumed":"delete","retention-bytes":"1"}`, nil)
	for _, state := range pendingStates {
		t.Run("settings/size/"+state.name, func(t *testing.T) {
			count.Add(1)
			name := " of settings-" + state.name
			if state.name == "dead" {
				name = " of %DLQ%settings-dead"
			}
			require.Equal(t, slices.Contains(awaitedStates, state.name) || state.name == "dead", strings.Contains(fmt.Sprint(refused), name), refused)
		})
	}

	var ways sync.WaitGroup
	for name, way := range changeWays {
		ways.Go(func() {
			t.Run(name, func(t *testing.T) {
				changes := slices.DeleteFunc(slices.Clone(topicChanges), func(c topicChange) bool { return slices.Contains(way.lacks, c.name) })
				for _, change := range changes {
					for _, state := range pendingStates {
						cellOf(t, state, name, change.name).plantState()
					}
				}
				<-time.After(1100 * time.Millisecond) // the shortest retention
				for _, change := range changes {
					for _, state := range pendingStates {
						t.Run(change.name+"/"+state.name, func(t *testing.T) {
							count.Add(1)
							c := wayCell{cellOf(t, state, name, change.name), change, nodes[2].KafkaAddr()}
							c.awaitState()
							c.check(way, slices.Contains(change.loses, state.name) && !slices.Contains(way.spares, change.name))
						})
					}
				}
			})
		})
	}
	ways.Wait()
	t.Logf("%d cells", count.Load())
}

func (c wayCell) check(way changeWay, loses bool) {
	before := c.configOn(c.topic, "broker-b")
	err := way.play(c)
	if loses {
		require.ErrorContains(c.t, err, "would lose what is still pending")
		require.Equal(c.t, before, c.configOn(c.topic, "broker-b"))
		return
	}
	if c.topicChange.name == "fewer" && err != nil { // nothing is pending, but keys would move between the queues that stay
		require.ErrorContains(c.t, err, "keys would overtake each other")
		return
	}
	require.NoError(c.t, err)
	if c.queues == 0 {
		require.NotEqual(c.t, before.Attributes, c.configOn(c.topic, "broker-b").Attributes)
		return
	}
	if state := c.shapeCell.name; state == "delayed" || state == "half" { // no queue has had a message, so no key has an order yet
		require.Equal(c.t, c.queues, c.configOn(c.topic, "broker-b").WriteQueues)
		return
	}
	var t manage.Topic
	require.NoError(c.t, c.request("GET /topics/"+c.topic, &t))
	require.NotNil(c.t, t.Resize, "the keys have moved at once")
	require.Equal(c.t, map[string]int32{"broker-a": c.queues, "broker-b": c.queues}, t.Resize.Routes[len(t.Resize.Routes)-1])
}
