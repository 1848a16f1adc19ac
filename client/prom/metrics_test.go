package prom_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/prom"
	"github.com/metaqio/metaq/metaqtest"
)

func TestMetrics(t *testing.T) {
	m := prom.New()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(m)
	c, err := client.New(metaqtest.Start(t).Addr(), client.WithTimeout(time.Minute), client.WithLogger(nil), client.WithObserver(m))
	require.NoError(t, err)
	defer c.Close()
	m.Watch(c)
	p, err := c.Producer()
	require.NoError(t, err)
	for range 3 {
		_, err = p.Send(t.Context(), &client.Message{Topic: "orders", Body: []byte("x")})
		require.NoError(t, err)
	}
	_, err = c.Consumer("billing", func(context.Context, *client.Delivery) error { return client.DeadLetter(errors.New("no")) },
		client.Subscribe("orders", ""), client.FromFirst())
	require.NoError(t, err)
	const want = `
		# HELP metaq_client_consumed_messages_total Messages that are done.
		# TYPE metaq_client_consumed_messages_total counter
		metaq_client_consumed_messages_total 3
		# HELP metaq_client_failures_total Times that a handler failed.
		# TYPE metaq_client_failures_total counter
		metaq_client_failures_total 3
		# HELP metaq_client_sent_messages_total Messages that a server has.
		# TYPE metaq_client_sent_messages_total counter
		metaq_client_sent_messages_total 3
	`
	require.Eventually(t, func() bool {
		return testutil.GatherAndCompare(registry, strings.NewReader(want), "metaq_client_consumed_messages_total", "metaq_client_failures_total", "metaq_client_sent_messages_total") == nil
	}, time.Minute, 5*time.Millisecond)
	n, err := testutil.GatherAndCount(registry, "metaq_client_send_seconds", "metaq_client_handle_seconds")
	require.NoError(t, err)
	require.Equal(t, 2, n)
}
