package ops_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// onDisk starts a server that has nothing but its data on a disk.
func onDisk(t *testing.T, disk string, more ...string) *server {
	t.Helper()
	return start(t, t.TempDir(), append([]string{"--data", filepath.Join(disk, "data")}, more...)...)
}

// commit has many groups commit an offset: consumers come and go on when the disk is full.
func (c *client) commit(from, to int) {
	c.t.Helper()
	for i := from; i < to; i++ {
		cmd := request(protocol.ReqUpdateConsumerOffset, nil)
		(&protocol.UpdateConsumerOffsetRequest{
			ConsumerGroup: fmt.Appendf(nil, "G%d%s", i, strings.Repeat("g", 100)), Topic: []byte("T"), HasQueueId: true, HasCommitOffset: true, CommitOffset: 1,
		}).Encode(&cmd.Ext)
		c.call(cmd) // it may be refused
	}
}

// popAll pops from a topic and acknowledges all of it, until each of so many messages came.
func (c *client) popAll(topic string, want int) {
	c.t.Helper()
	got := map[string]bool{}
	for late := time.Now().Add(limit); len(got) < want; {
		require.Less(c.t, time.Now(), late, "%d of %d messages came", len(got), want)
		h, records := c.popSome(topic, 20_000)
		for i := range records {
			got[string(records[i].Body)] = true
			cmd := request(protocol.ReqAckMessage, nil)
			(&protocol.AckMessageRequest{
				ConsumerGroup: []byte("POPS"), Topic: []byte(topic), QueueId: records[i].QueueID, Offset: int64(records[i].QueueOffset), ExtraInfo: []byte(receiptOf(h, &records[i])),
			}).Encode(&cmd.Ext)
			c.call(cmd)
		}
	}
}

func (c *client) popSome(topic string, invisible int64) (*protocol.PopMessageResponse, []message.Record) {
	c.t.Helper()
	cmd := request(protocol.ReqPopMessage, nil)
	(&protocol.PopMessageRequest{
		ConsumerGroup: []byte("POPS"), Topic: []byte(topic), QueueId: -1, MaxMsgNums: 8, InvisibleTime: invisible, PollTime: 50, BornTime: time.Now().UnixMilli(),
		Exp: []byte("*"), ExpType: []byte("TAG"),
	}).Encode(&cmd.Ext)
	a := c.call(cmd)
	var h protocol.PopMessageResponse
	if a.Code != protocol.RespSuccess {
		return &h, nil
	}
	require.NoError(c.t, h.Decode(&a.Ext))
	var out []message.Record
	for b := a.Body; len(b) > 0; {
		var r message.Record
		n, err := r.Parse(b)
		require.NoError(c.t, err)
		out, b = append(out, r), b[n:]
	}
	return &h, out
}

// Another program fills the disk to the last byte while messages are sent, consumed, popped and delayed. Nothing that was acknowledged is missing
// afterwards, and nobody restarts anything.
func TestAnotherProgramFillsTheDisk(t *testing.T) {
	disk := smallDisk(t, "64m")
	s := onDisk(t, disk, fullSettings...)
	c := s.dial()
	const popped, delayed = 40, 40
	for i := range popped {
		c.mustSend("P", int32(i%4), fmt.Appendf(nil, "popped-%d", i))
	}
	later := func(i int, after time.Duration) {
		a := c.call(sendCommand("D", 0, fmt.Appendf(nil, "delayed-%d", i), func(h *protocol.SendMessageRequest) {
			h.Properties = &protocol.Field{Value: fmt.Appendf(nil, "%s\x01%d\x02", message.PropertyTimerDelayMs, after.Milliseconds())}
		}))
		require.EqualValues(t, protocol.RespSuccess, a.Code, a.Remark)
	}
	for i := range delayed {
		later(i, time.Duration(i)*100*time.Millisecond)
	}
	_, held := c.popSome("P", 1000)
	require.NotEmpty(t, held)

	c.read("P", 0) // creates the reader's group, for which the commits below may leave no room

	other := occupy(t, disk)
	n := fill(t, c, 0)
	require.Positive(t, n)
	for i := range 3 {
		c.commit(i*400, i*400+400)
		c.popSome("P", 1000) // what it gives, if anything, is forgotten
		checkFull(t, c.read("T", 0), n)
		require.Equal(t, n, fill(t, c, n))
	}
	status, _ := s.get("broker", "/healthz")
	require.Equal(t, http.StatusOK, status)

	require.NoError(t, os.Remove(other))
	resumed(t, c, n)
	checkFull(t, c.read("T", 0), n+1)
	c.popAll("P", popped)
	s.untilTimers(0)
	got := c.read("D", 0)
	slices.Sort(got)
	require.Len(t, slices.Compact(got), delayed)
	s.stop()
}

// The disk is full to the last byte, and so is the last segment. A start serves reads; one that may give up old messages makes room with nobody's help.
func TestStartWithoutAnyRoom(t *testing.T) {
	disk := smallDisk(t, "64m")
	s := onDisk(t, disk, fullSettings...)
	c := s.dial()
	c.mustSend("P", 0, []byte("popped"))
	_, held := c.popSome("P", 3_600_000)
	require.Len(t, held, 1, "its segment is the first that would go")
	c.read("P", 0) // creates the reader's group, for which the commits below may leave no room
	n := fill(t, c, 0)
	occupy(t, disk)
	n = fill(t, c, n)
	c.commit(0, 1200)
	s.kill()

	s = onDisk(t, disk, fullSettings...)
	c = s.dial()
	checkFull(t, c.read("T", 0), n)
	require.Equal(t, n, fill(t, c, n))
	status, body := s.get("broker", "/readyz")
	require.Equal(t, http.StatusServiceUnavailable, status)
	require.Contains(t, body, "disk")
	s.stop()

	s = onDisk(t, disk, append(fullSettings, "--set", "retention-bytes=24MiB", "--set", "retention-unconsumed=delete")...) // the groups above wait
	c = s.dial()
	resumed(t, c, n)
	require.Positive(t, s.metric("metaq_popped_messages"))
	s.stop()
}
