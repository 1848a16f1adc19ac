package kafka_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func TestAResizeKeepsItsTargetNumberOfPartitions(t *testing.T) {
	r := newRig(t, 1, map[string]string{"shard-drain-time": "1h"})
	c := r.dial().create("orders", 4).create("six", 6)
	require.NoError(t, r.api(http.MethodPost, "/topics/orders/resize", manage.ResizeRequest{Queues: 6, KeepOrder: true}, nil))
	require.Equal(t, code.ReassignmentInProgress, c.grow("orders", 10))

	var exported definitions.Set
	require.NoError(t, r.api(http.MethodGet, "/definitions", nil, &exported))
	require.Equal(t, exported.Topics[1].TopicSettings, exported.Topics[0].TopicSettings)
	require.Equal(t, code.None, c.grow("six", 10))
}
