package server_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

func TestTheRouteOfTheTemplateFollowsTheSetting(t *testing.T) {
	t.Parallel()
	m := newMember(t)
	startMembers(t, m)
	defer m.stop()
	m.does(t, protocol.ReqUpdateBrokerConfig, "autoCreateTopicEnable=false")
	require.EqualValues(t, protocol.RespTopicNotExist, m.answers(t, protocol.ReqGetRouteinfoByTopic, "", "topic", "TBW102").Code)
	m.does(t, protocol.ReqUpdateBrokerConfig, "autoCreateTopicEnable=true")
	require.EqualValues(t, protocol.RespSuccess, m.answers(t, protocol.ReqGetRouteinfoByTopic, "", "topic", "TBW102").Code)
}
