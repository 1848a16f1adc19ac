package grpcapi_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/metaqtest"
)

func TestLargePropertiesComeBackExactly(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t)
	server.CreateTopic("t", 1)
	c, m := dial(t, server.Addr()), newMessage("t", "body")
	c.requireEmpty("g", "t")
	m.UserProperties = map[string]string{"trace": strings.Repeat("x", 1<<20), "small": "1"}
	c.send(m)
	got := c.receive(receiving("g", "t"), 1)[0]
	require.Equal(t, "body", string(got.GetBody()))
	require.Equal(t, m.GetUserProperties(), got.GetUserProperties())
}
