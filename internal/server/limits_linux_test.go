package server_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// overLimit sends, as a client of a version, until a limit refuses. One send uses the limit of topic Limited for hours.
func (m *member) overLimit(t *testing.T, version int32) (a *protocol.Command) {
	cmd := &protocol.Command{Code: protocol.ReqSendMessage, Language: protocol.LanguageGo, Version: version, Body: make([]byte, 10_000)}
	fields := sendFields("Limited")
	for i := 0; i < len(fields); i += 2 {
		cmd.Ext.Set(fields[i], fields[i+1])
	}
	until(t, func() error {
		c, err := remoting.Dial(t.Context(), m.addr, remoting.ClientOptions{Timeout: 8 * time.Second})
		if err != nil {
			return err
		}
		defer c.Close()
		if a, err = c.Call(t.Context(), cmd); err != nil {
			return err
		}
		return unless(strings.Contains(a.Remark, "is over its limit of"), a.Code, a.Remark)
	})
	return a
}

func TestALimitHoldsThroughEveryNodeAndAfterAChangeOfLeader(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	all[0].does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("Limited", "1", "+limit.bytes=3")...)
	const apacheGo = 317
	for i, m := range all {
		a := m.at("broker-b").overLimit(t, apacheGo)
		require.EqualValues(t, protocol.RespServiceNotAvailable, a.Code)
		require.Contains(t, a.Remark, "which 3 shards share evenly (limit.bytes)")
		_, told := a.Ext.Get(protocol.FieldRetryAfter)
		require.True(t, told)
		require.EqualValues(t, protocol.RespSystemBusy, m.at(threeShards[i]).overLimit(t, protocol.ServerVersion).Code, "MetaQ's client reports this code as ErrBusy")
	}
	until(t, func() error {
		err := (&apiclient.Client{Address: all[1].addr, Timeout: time.Minute}).Do(t.Context(), "POST", "/topics/Limited/messages", "x", nil)
		return unless(err != nil && strings.Contains(err.Error(), "limit.bytes"), err)
	})

	all[2].stop()
	for _, shard := range threeShards {
		require.EqualValues(t, protocol.RespServiceNotAvailable, all[0].at(shard).overLimit(t, apacheGo).Code)
	}
}
