package classic_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

type coldInfo struct {
	Readers map[string]struct {
		Last int64 `json:"lastColdReadTimeMills"`
	} `json:"runtimeTable"`
	Thresholds    map[string]int64 `json:"configTable"`
	NodeThreshold int64            `json:"globalColdReadThreshold"`
}

func TestColdDataThresholdsAreAttributesOfGroups(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeGroup("G", func(g *protocol.SubscriptionGroupConfig) {
		g.RetryMaxTimes, g.Attributes = 3, map[string]string{"+limit.messages": "7"}
	})
	c.makeGroup("H", func(g *protocol.SubscriptionGroupConfig) {
		g.Attributes = map[string]string{"+" + diskbudget.Attribute: "1KiB"}
	})
	thresholds := func() map[string]int64 {
		return parse[coldInfo](t, c.call(protocol.ReqGetColdDataFlowCtrInfo, nil, nil)).Thresholds
	}
	c.ok(protocol.ReqUpdateColdDataFlowCtrConfig, nil, []byte("G=1024\n"))
	require.Equal(t, map[string]int64{"G": 1024, "H": 5120}, thresholds())

	for body, want := range map[string]string{"G=0": "at least 1", "G=1MiB": "whole number", "G=1\nMissing=1": "[Missing] not exist", `G=\u1`: "properties"} {
		a := c.call(protocol.ReqUpdateColdDataFlowCtrConfig, nil, []byte(body))
		require.NotZero(t, a.Code, body)
		require.Contains(t, a.Remark, want)
	}
	wrong := c.call(protocol.ReqUpdateAndCreateSubscriptiongroup, nil, []byte(`{"groupName":"G","attributes":{"+limit.disk.bytes":"fast"}}`))
	require.Contains(t, wrong.Remark, "like 20MiB")
	r.restart()
	c = r.client(t)
	require.Equal(t, map[string]int64{"G": 1024, "H": 5120}, thresholds())

	for _, group := range []string{"G", "G", "Missing"} {
		c.ok(protocol.ReqRemoveColdDataFlowCtrConfig, nil, []byte(group))
	}
	require.Equal(t, map[string]int64{"H": 5120}, thresholds())
	g, _ := r.b.Group("G")
	require.Equal(t, map[string]string{"limit.messages": "7"}, g.Attributes)
	require.EqualValues(t, 3, g.RetryMaxTimes)
}

func TestColdDataInfoShowsWhoReadsTheDisk(t *testing.T) {
	r := start(t, rigOptions{})
	r.b.Budget().SetRate(1 << 20)
	r.b.Budget().Charge(100)
	turn, err := r.b.Budget().Acquire(t.Context(), diskbudget.Reader{Group: "G"})
	require.NoError(t, err)
	turn.Release()
	info := parse[coldInfo](t, r.client(t).call(protocol.ReqGetColdDataFlowCtrInfo, nil, nil))
	require.EqualValues(t, 5<<20, info.NodeThreshold)
	require.Len(t, info.Readers, 1, "the server is no group")
	require.Positive(t, info.Readers["G"].Last)
}
