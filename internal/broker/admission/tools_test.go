package admission

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestToolsReadATopicWithoutARuleForTheirGroup(t *testing.T) {
	s := stateWith(t, "custom allow sub Topic:t", "custom allow get Topic:seen", "default deny all Group:*")
	require.NoError(t, Check(s, shop, Consume, consuming(toolsGroup, "t")))
	require.ErrorContains(t, Check(s, shop, Consume, consuming(toolsGroup, "seen")), `Sub on "Topic:seen"`)
	for _, topic := range []string{"", "other", "%RETRY%" + toolsGroup, "%DLQ%" + toolsGroup, "%RETRY%g"} {
		require.Error(t, Check(s, shop, Consume, consuming(toolsGroup, topic)), topic)
	}
	require.Error(t, Check(s, shop, Commit, consuming(toolsGroup, "t")))
	overGRPC := *shop
	overGRPC.Protocol = GRPC
	require.Error(t, Check(s, &overGRPC, Consume, consuming(toolsGroup, "t")))

	s = stateWith(t, "custom allow sub Topic:t", "custom deny all Group:"+toolsGroup)
	require.Error(t, Check(s, shop, Consume, consuming(toolsGroup, "t")), "a rule that names the group decides")
}
