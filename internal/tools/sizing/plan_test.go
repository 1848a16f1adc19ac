package sizing

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheModelGivesWhatWasMeasuredOnThreeNodes(t *testing.T) {
	for load, measured := range map[Load]Usage{
		{Rate: 300, BodyBytes: 100, Batch: 1, Groups: 1}:                    {Cores: 0.44, DiskWrites: 7.7e6, NetworkBytes: 1.0e6},
		{Rate: 10_000, BodyBytes: 100, Batch: 32, Groups: 1}:                {Cores: 0.53, DiskWrites: 19.1e6, NetworkBytes: 6.0e6},
		{Rate: 5000, BodyBytes: 1024, Batch: 32, Groups: 1}:                 {Cores: 0.57, DiskWrites: 42.2e6, NetworkBytes: 17.0e6},
		{Rate: 4000, BodyBytes: 4096, Batch: 32, Groups: 1}:                 {Cores: 0.58, DiskWrites: 55.7e6, NetworkBytes: 51.6e6},
		{Rate: 40_000, BodyBytes: 1024, Batch: 256, Groups: 1, Async: true}: {Cores: 0.90, DiskWrites: 123.9e6, NetworkBytes: 133.3e6},
	} {
		load.Compression = 1
		u := load.On(3, 3)
		require.InEpsilonSlice(t, []float64{measured.Cores, measured.DiskWrites, measured.NetworkBytes}, []float64{u.Cores, u.DiskWrites, u.NetworkBytes}, 0.3, "%+v", load)
	}
}

func TestAPlanHasTheFewestNodesThatFit(t *testing.T) {
	m := Machine{Capacity: Usage{Cores: 32, DiskWrites: 2e9, DiskSpace: 10e12, NetworkBytes: 3e9}, Utilization: 0.6, ProcessorFactor: 1}
	load := Load{Rate: 1000, BodyBytes: 1024, Batch: 32, Groups: 1, Retention: 72 * time.Hour, Compression: 1}
	p, err := m.Smallest(load, 0)
	require.NoError(t, err)
	require.Equal(t, [2]int{3, 3}, [2]int{p.Nodes, p.Shards})

	load.Rate = 300_000
	p, err = m.Smallest(load, 0)
	require.NoError(t, err)
	require.Equal(t, "disk space", p.Limit)
	require.InEpsilon(t, 3*300_000*1063*72*3600, p.Cluster.DiskSpace, 0.01)
	require.False(t, m.PlanFor(load, p.Nodes-1, 0).Fits)

	_, err = m.Smallest(load, 2)
	require.ErrorContains(t, err, "too little disk space", "further nodes would have no shard")
}
