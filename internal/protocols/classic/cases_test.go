package classic_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// Traces are messages like others: too many keys are refused by name of the limit, and nobody else notices.
func TestC023TraceWithTooManyKeys(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 1)
	id := strings.Repeat("A", 32)
	keys := strings.TrimSpace(strings.Repeat(id+" ", 1100))
	a := c.send(message.TopicTrace, 0, "Pub", props("KEYS", keys))
	require.Equal(t, int32(13), a.Code)
	require.Contains(t, a.Remark, "32767")
	c.mustSend("T", 0, "x", "")
	c.mustSend(message.TopicTrace, 0, "Pub", props("KEYS", strings.TrimSpace(strings.Repeat(id+" ", 900))))
	require.Equal(t, []string{"Pub"}, c.bodies(message.TopicTrace, id, 32, nil), "once, though the key is there many times")
}

// One client waits on eight queues; a flood in one of them does not keep it from the others.
func TestC042AFullQueueStarvesNoOther(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		c.makeTopic("T", 8)
		c.makeGroup("G", nil)
		var small []<-chan *protocol.Command
		for q := 1; q < 8; q++ {
			small = append(small, c.pullLater("G", "T", q, 0, nil))
		}
		r.untilWaiting(7)
		producer := r.client(t)
		var flood []<-chan *protocol.Command
		for range 3000 {
			flood = append(flood, producer.later(protocol.ReqSendMessage, sendFields("T", 0, "", nil), make([]byte, 200)))
		}
		for q := 1; q < 8; q++ {
			producer.later(protocol.ReqSendMessage, sendFields("T", q, "", nil), []byte("small"))
		}
		next := int64(0)
		for _, s := range small {
			a := c.pull("G", "T", 0, next, nil) // it is busy with the large queue
			next = number(t, a, "nextBeginOffset")
			require.Equal(t, []string{"small"}, bodies(records(t, wait(t, s).Body)))
		}
		require.Less(t, next, int64(3000), "the large queue was not drained first")
		for _, f := range flood {
			require.Equal(t, int32(0), wait(t, f).Code)
		}
	})
}

func TestC161KeysWithOneHashAreToldApart(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("AaTopic", 1)
	c.makeTopic("BBTopic", 1)
	c.mustSend("AaTopic", 0, "a", props("KEYS", "Aa"))
	c.mustSend("BBTopic", 0, "b", props("KEYS", "BB"))
	require.Empty(t, c.bodies("AaTopic", "BB", 32, nil))
	require.Empty(t, c.bodies("BBTopic", "Aa", 32, nil))
	require.Equal(t, []string{"a"}, c.bodies("AaTopic", "Aa", 32, nil))
}

func TestC162EachCopyOfAMessageIsFound(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 2)
	for q := range 2 {
		c.mustSend("T", q, fmt.Sprint("copy ", q), props("UNIQ_KEY", "AA01"))
	}
	require.Equal(t, []string{"copy 0", "copy 1"}, c.bodies("T", "AA01", 32, ext{"_UNIQUE_KEY_QUERY": true}))
}

func TestC163AKeyTwiceInAMessageFindsItOnce(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		c.makeTopic("T", 1)
		c.mustSend("T", 0, "x", props("KEYS", "k1 k1 k2 k1", "UNIQ_KEY", "k2"))
		for range 2 {
			require.Equal(t, []string{"x"}, c.bodies("T", "k1", 32, nil))
			require.Equal(t, []string{"x"}, c.bodies("T", "k2", 32, nil))
			encoding := c.encoding
			r.restart()
			c = r.client(t)
			c.encoding = encoding
		}
	})
}
