package nameserver

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

func TestAnImplicitTopicHasARouteAndIsInNoList(t *testing.T) {
	now, c := time.Now(), connAt("127.0.0.1")
	s := newServer(t, Options{Now: func() time.Time { return now }})
	implicit, made := topicWith("Soon", 6, 1), topicWith("Soon", 6, 3)
	l := new(here).local()
	l.Implicit = func(name string) *protocol.TopicConfig {
		return map[string]*protocol.TopicConfig{"Soon": &implicit}[name]
	}
	current := &made
	l.Topic = func(string) *protocol.TopicConfig { return current }
	s.SetLocal(l)

	route := routeOf(t, s, c, "Soon")
	require.Equal(t, []protocol.QueueData{{BrokerName: "local", Perm: 6, ReadQueueNums: 1, WriteQueueNums: 1}}, route.QueueDatas)
	require.Equal(t, map[int64]string{0: "127.0.0.1:10911"}, route.BrokerDatas[0].BrokerAddrs)
	require.Empty(t, routeOf(t, s, c, "Soon", "__ZONE_MODE", "true", "__ZONE_NAME", "elsewhere").BrokerDatas)
	require.Nil(t, routeOf(t, s, c, "Never"))
	require.NotContains(t, string(ask(s, c, protocol.ReqGetAllTopicListFromNameserver, 513, nil).Body), "Soon")

	s.LocalTopicChanged("Soon")
	require.EqualValues(t, 3, routeOf(t, s, c, "Soon").QueueDatas[0].ReadQueueNums)
	current = nil
	s.LocalTopicChanged("Soon")
	require.Nil(t, routeOf(t, s, c, "Soon"), "just deleted")
	now = now.Add(deletedFor)
	require.Equal(t, route, routeOf(t, s, c, "Soon"))
}
