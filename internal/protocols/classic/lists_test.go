package classic_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

func (c *client) loadTopics(entries ...string) *protocol.Command {
	return c.call(protocol.ReqUpdateAndCreateTopicList, nil, []byte(`{"topicConfigList":[`+strings.Join(entries, ",")+`]}`))
}

func exportedTopic(name, attributes string) string {
	return fmt.Sprintf(`{"topicName":%q,"readQueueNums":2,"writeQueueNums":2,"perm":6,"attributes":{%s}}`, name, attributes)
}

func TestAnExportedTopicListLoadsAgainAndAgain(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("Existing", 1)
	var versions []any
	for range 2 {
		a := c.loadTopics(exportedTopic("Existing", `"queue.type":"SimpleCQ"`), exportedTopic("Ledger", `"message.type":"FIFO","cleanup.policy":"COMPACTION"`),
			exportedTopic("Twice", `"message.type":"DELAY"`), exportedTopic("Twice", `"reserve.time":"5"`))
		require.Zero(t, a.Code, a.Remark)
		_, version, _ := r.b.Registry.Topics()
		versions = append(versions, version)
	}
	require.Equal(t, versions[0], versions[1], "the second load changes nothing")
	for name, want := range map[string]map[string]string{
		"Existing": nil, "Ledger": {"message.type": "FIFO", "cleanup.policy": "COMPACTION"}, "Twice": {"message.type": "DELAY", "reserve.time": "5"},
	} {
		got, _ := r.b.Topic(name)
		require.Equal(t, want, got.Attributes, name)
		require.EqualValues(t, 2, got.WriteQueues, name)
	}
}

func TestATopicListWithARefusedEntryChangesNothing(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("Existing", 1)
	before, _, _ := r.b.Registry.Topics()
	r.configure(func(c *broker.Config) { c.MaxTopics, c.MaxDedup = 4, 5000 })
	const window = `"dedup":"unique-key","dedup.window.count":"3000"`
	for cause, last := range map[string][]string{
		"entry 3 of 3 (a.b) is refused": {exportedTopic("a.b", "")},
		"system topic":                  {exportedTopic("TBW102", "")},
		"ODD":                           {exportedTopic("B", `"message.type":"ODD"`)},
		"unchangeable":                  {exportedTopic("Existing", `"queue.type":"BatchCQ"`)},
		"max-dedup-messages":            {exportedTopic("B", window)},
		"max-topics":                    {exportedTopic("B", ""), exportedTopic("C", ""), exportedTopic("D", "")},
	} {
		a := c.loadTopics(append([]string{exportedTopic("Existing", ""), exportedTopic("A", window)}, last...)...)
		require.NotZero(t, a.Code, cause)
		require.Contains(t, a.Remark, "nothing was changed")
		require.Contains(t, a.Remark, cause)
		after, _, _ := r.b.Registry.Topics()
		require.ElementsMatch(t, before, after, cause)
	}
}

func TestAGroupListWithARefusedEntryChangesNothing(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	r.configure(func(c *broker.Config) { c.MaxGroups = 2 })
	for cause, rest := range map[string]string{"entry 2 of 2 (a.b)": `{"groupName":"a.b"}`, "max-groups": `{"groupName":"B"},{"groupName":"C"}`} {
		a := c.call(protocol.ReqUpdateAndCreateSubscriptiongroupList, nil, []byte(`{"groupConfigList":[{"groupName":"A"},`+rest+`]}`))
		require.Contains(t, a.Remark, cause)
		_, created := r.b.Group("A")
		require.False(t, created, cause)
	}
}

// The log holds only Go's durations and plain numbers.
func TestAttributesWithUnitsAreStoredInThePlainForm(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	stored := func(attributes string) entry.Topic {
		c.ok(protocol.ReqUpdateAndCreateTopic, topicFields("T", 1, 1, 6, ext{"attributes": attributes}), nil)
		topic, _ := r.b.Topic("T")
		return topic
	}
	require.Equal(t, map[string]string{"retention.time": "48h", "retention.bytes": "1073741824", "dedup.window.time": "36h", "lite.topic.expiration": "120"},
		stored("+retention.time=2d,+retention.bytes=1GiB,+dedup.window.time=1d12h,+lite.topic.expiration=2h").Attributes)
	require.Equal(t, "90m", stored("+retention.time=90m").Attributes["retention.time"])
	for _, attribute := range []string{"+retention.time=2", "+retention.bytes=4.096", "+dedup.window.time=8d", "+lite.topic.expiration=90s"} {
		require.NotZero(t, c.call(protocol.ReqUpdateAndCreateTopic, topicFields("T", 1, 1, 6, ext{"attributes": attribute}), nil).Code, attribute)
	}
}
