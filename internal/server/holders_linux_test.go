package server_test

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

var floodBody = strings.Repeat("m", 60<<10)

func (m *member) commits(t *testing.T, group, topic, offset string) {
	t.Helper()
	m.does(t, protocol.ReqUpdateAndCreateSubscriptiongroup, `{"groupName":"`+group+`","consumeEnable":true,"retryQueueNums":1}`)
	m.does(t, protocol.ReqUpdateConsumerOffset, "", "consumerGroup", group, "topic", topic, "queueId", "0", "commitOffset", offset)
}

func (m *member) firstOffset(t *testing.T, topic string) string {
	t.Helper()
	first, _ := m.does(t, protocol.ReqGetMinOffset, "", "topic", topic, "queueId", "0").Ext.Get("offset")
	return string(first)
}

func (m *member) holders(t *testing.T) (lines []string) {
	t.Helper()
	var page manage.Page[manage.Holder]
	until(t, func() error { return m.call(t, http.MethodGet, "/holders", nil, &page) })
	for _, h := range page.Items {
		lines = append(lines, h.Topic+" "+h.Kind+" "+h.Name+" "+strconv.FormatInt(h.Messages, 10))
	}
	return lines
}

func TestAFloodDeletesNothingThatAGroupOrABindingAwaits(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	leader := memberAt(all, awaitPlaces(t, all).Leader)
	for _, topic := range []string{"Orders", "Bound", "Copies", "Unread", "Flood"} {
		leader.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields(topic, "1", "")...)
	}
	leader.commits(t, "billing", "Orders", "0")
	require.NoError(t, leader.call(t, http.MethodPost, "/bindings", map[string]string{"name": "copy", "from": "Bound", "to": "Copies"}, nil))
	leader.sends(t, "Bound")
	until(t, func() error { return unless(len(leader.holders(t)) == 0, leader.holders(t)) })
	require.NoError(t, leader.call(t, http.MethodPatch, "/bindings/copy", map[string]bool{"paused": true}, nil))
	for range 5 {
		leader.sends(t, "Orders")
		leader.sends(t, "Bound")
		leader.sends(t, "Unread")
	}
	leader.does(t, protocol.ReqUpdateBrokerConfig, "retention-bytes=8MiB", protocol.FieldShard, protocol.AllShards)
	for range 250 {
		leader.does(t, protocol.ReqSendMessage, floodBody, sendFields("Flood")...)
	}
	for _, m := range all {
		until(t, func() error { return unless(m.broker.Shard().Log().Start() > 0, m.addr) })
	}
	require.Equal(t, "5", leader.firstOffset(t, "Unread"))

	leader.stop()
	other := all[(slices.Index(all, leader)+1)%len(all)]
	require.Equal(t, "0", other.firstOffset(t, "Orders"))
	until(t, func() error {
		found := other.holders(t)
		return unless(slices.Contains(found, "Orders group billing 5") && slices.Contains(found, "Bound binding copy 5"), found)
	})
	until(t, func() error {
		return other.call(t, http.MethodPatch, "/bindings/copy", map[string]bool{"paused": false}, nil)
	})
	until(t, func() error {
		copies := 0
		for _, shard := range threeShards {
			n, _ := strconv.Atoi(other.at(shard).stored(t, "Copies"))
			copies += n
		}
		return unless(copies == 6, copies)
	})
}

func TestAShortDiskRefusesOnlyTheTopicThatFillsIt(t *testing.T) {
	t.Parallel()
	all := []*member{smallMember(t), smallMember(t), smallMember(t)}
	startMembers(t, all...)
	defer stopAll(all)
	leader := memberAt(all, awaitPlaces(t, all).Leader)
	for _, topic := range []string{"Orders", "Flood"} {
		leader.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields(topic, "1", "")...)
	}
	leader.commits(t, "billing", "Orders", "0")
	leader.commits(t, "slow", "Flood", "0")
	leader.sends(t, "Orders")
	for _, m := range all { // the leader's own disk has room
		if m != leader {
			m.fillDisk(diskSize * 82 / 100)
		}
	}
	var refused *protocol.Command
	until(t, func() error { // a few MiB in each second, because the replicas report their disks once a second
		for range 2 {
			refused = leader.asks(t, protocol.ReqSendMessage, floodBody, sendFields("Flood")...)
		}
		return unless(refused.Code != 0)
	})
	require.Contains(t, refused.Remark, "topic Flood fills the disk")
	require.Contains(t, refused.Remark, "group slow holds")
	require.NotContains(t, refused.Remark, "billing")
	require.Zero(t, leader.asks(t, protocol.ReqSendMessage, "body", sendFields("Orders")...).Code)
	require.NoError(t, leader.broker.Ready())
	require.Equal(t, []string{"0", "0"}, []string{leader.firstOffset(t, "Flood"), leader.firstOffset(t, "Orders")})
	end := leader.stored(t, "Flood")
	require.Equal(t, []string{"Flood group slow " + end, "Orders group billing 2"}, leader.holders(t))
	require.Contains(t, leader.page(t, "/metrics"), `metaq_disk_refused_topics{shard="broker-a"} 1`)
	for _, m := range all {
		until(t, func() error {
			text, _ := os.ReadFile(filepath.Join(m.data, threeShards[0], sample.HoldersFile))
			return unless(strings.Contains(string(text), `"slow"`), m.addr)
		})
	}

	leader.commits(t, "slow", "Flood", end)
	leader.does(t, protocol.ReqSendMessage, floodBody, sendFields("Flood")...)
	require.Equal(t, "0", leader.firstOffset(t, "Orders"))
}

// asks is answers without a second attempt.
func (m *member) asks(t *testing.T, code int32, body string, fields ...string) *protocol.Command {
	t.Helper()
	cmd := &protocol.Command{Code: code, Body: []byte(body)}
	for pair := range slices.Chunk(fields, 2) {
		cmd.Ext.Set(pair[0], pair[1])
	}
	c, err := remoting.Dial(t.Context(), m.addr, remoting.ClientOptions{Timeout: time.Minute})
	require.NoError(t, err)
	defer c.Close()
	a, err := c.Call(t.Context(), cmd)
	require.NoError(t, err)
	return a
}
