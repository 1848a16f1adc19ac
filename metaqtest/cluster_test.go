package metaqtest_test

import (
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/metaqtest"
)

func TestAClusterKeepsItsMessagesThroughEachFailure(t *testing.T) {
	t.Parallel()
	c := metaqtest.StartCluster(t)
	c.CreateTopic("T", 1)
	c.Send(metaqtest.Message{Topic: "T", Body: []byte("later"), Properties: map[string]string{"DELAY": "18"}})
	for i, fail := range []func(*metaqtest.Node){(*metaqtest.Node).Kill, (*metaqtest.Node).Vanish, (*metaqtest.Node).Stop, (*metaqtest.Node).Partition} {
		c.Send(metaqtest.Message{Topic: "T", Body: []byte("now")})
		old := c.Leader("")
		fail(old)
		require.NotSame(t, old, c.Leader(""))
		require.Len(t, c.Messages("T"), i+1)
		old.Heal()
		old.Restart()
		c.WaitHealthy()
	}
	c.Advance(2 * time.Hour)
	require.Len(t, c.Messages("T"), 5)
}

func TestAVanishedNodeIsSilentUntilItReturns(t *testing.T) {
	t.Parallel()
	c := metaqtest.NewCluster()
	defer c.Close()
	require.Panics(t, func() { c.Leader("none") })
	n := c.Nodes()[0]
	conn, err := net.Dial("tcp", n.Addr())
	require.NoError(t, err)
	defer conn.Close()
	n.Vanish()
	require.Panics(t, c.WaitHealthy)
	conn.SetDeadline(time.Now().Add(100 * time.Millisecond))
	_, err = conn.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	n.Restart()
	c.WaitHealthy()
}
