package httpapi

import (
	"bufio"
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/usecases/alarm"
)

func TestAlarmsCanBeWatched(t *testing.T) {
	r := start(t)
	alarms := alarm.New(alarm.Options{Broker: r.b, Interval: time.Hour})
	r.api.opts.Alarms = alarms // the routes are made at the first request
	require.Contains(t, r.do("GET /alarms/events?for=1ms", ""), "event: alarms\n")
	r.refused("422 invalid-parameter", "GET /alarms/events?kind=x", "")

	events := bufio.NewScanner(r.open("GET /alarms/events?kind=damage&for=1m", "").Body)
	var leading sync.WaitGroup
	t.Cleanup(leading.Wait)
	leading.Go(func() {
		alarms.Lead(t.Context(), func(context.Context) *sample.Sample {
			return &sample.Sample{Replicas: []sample.Replica{{Node: "n", DamagedBytes: 1, DiskFull: "the disk is full"}}}
		})
	})
	for !strings.Contains(events.Text(), `"state":"firing"`) {
		require.True(t, events.Scan())
	}
	require.NotContains(t, events.Text(), "disk-full")
}
