package monitoring

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/retries"
)

// The differences from Apache RocketMQ, which docs/reference/metrics.md states. Names are without rocketmq_.
var (
	absentMetrics = []string{
		"pop_buffer_scan_time_consume_milliseconds", "pop_checkpoint_buffer_size", "pop_offset_buffer_size",
		"pop_revive_in_message_total", "pop_revive_out_message_total", "pop_revive_lag_milliseconds", "pop_revive_latency_milliseconds",
		"timer_dequeue_lag", "timer_enqueue_lag", "timer_enqueue_latency_milliseconds", "timer_message_snapshot",
	}
	absentLabels = map[string][]string{
		"message_size":                        {"topic", "message_type", "is_system"},
		"send_to_dlq_messages_total":          {"topic"},
		"half_messages":                       {"topic"},
		"commit_messages_total":               {"topic"},
		"rollback_messages_total":             {"topic"},
		"finish_message_latency_milliseconds": {"topic"},
		"timing_messages":                     {"topic"},
		"timer_enqueue_total":                 {"topic"},
		"timer_dequeue_total":                 {"topic"},
		"delay_message_latency_seconds":       {"topic"},
		"pop_revive_retry_messages_total":     {"consumer_group", "topic", "put_status"},
		"rpc_latency_milliseconds":            {"protocol_type", "response_code", "result"},

		"topic_create_execution_time_milliseconds":          {"invocation_status", "is_system"},
		"consumer_group_create_execution_time_milliseconds": {"invocation_status"},
	}
)

// earlierNames maps the names that earlier releases served to the units that RocketMQ appends.
var earlierNames = map[string]string{
	"consumer_lag_latency": "milliseconds", "consumer_queueing_latency": "milliseconds", "rpc_latency": "milliseconds",
	"storage_message_reserve_time": "milliseconds", "timer_dequeue_latency": "milliseconds", "finish_message_latency": "milliseconds",
	"topic_create_execution_time": "milliseconds", "consumer_group_create_execution_time": "milliseconds",
	"storage_size": "bytes", "delay_message_latency": "seconds",
}

// gatherRocketMQ returns the served families that have RocketMQ's prefix, by their names without the prefix.
func gatherRocketMQ(t *testing.T) map[string]*dto.MetricFamily {
	b := openBroker(t, vfs.NewMem())
	defer b.Close()
	fill(t, b, "T", 2)
	require.NoError(t, b.SendBack(t.Context(), tester, &retries.Request{Group: "G", Position: consumeOne(t, b, "G", "T", "JAVA")}))
	all, err := newExporter(b, Config{Top: 50}).Gather()
	require.NoError(t, err)
	served := map[string]*dto.MetricFamily{}
	for _, f := range all {
		if name, ok := strings.CutPrefix(f.GetName(), rocketPrefix); ok {
			served[name] = f
		}
	}
	return served
}

func TestNamesTypesAndLabelsAreThoseOfApacheRocketMQ(t *testing.T) {
	recorded, err := os.ReadFile("testdata/apache-metrics.txt")
	require.NoError(t, err)
	served := gatherRocketMQ(t)
	var absent []string
	for line := range strings.Lines(string(recorded)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		fields := strings.Fields(strings.TrimPrefix(line, rocketPrefix))
		name, kind, apacheLabels := fields[0], fields[1], fields[2:]
		f := served[name]
		if f == nil {
			absent = append(absent, name)
			continue
		}
		delete(served, name)
		require.Equal(t, kind, strings.ToLower(f.GetType().String()), name)
		for _, series := range f.GetMetric() {
			labels := slices.Concat(absentLabels[name], []string{"otel_scope_name"})
			for _, l := range series.GetLabel() {
				labels = append(labels, l.GetName())
			}
			require.ElementsMatch(t, apacheLabels, labels, name)
		}
	}
	require.ElementsMatch(t, absentMetrics, absent)
	for name := range served {
		require.Contains(t, earlierNames, name, "RocketMQ has no such metric")
	}
}

func TestEarlierNamesHaveTheSameSeries(t *testing.T) {
	served := gatherRocketMQ(t)
	for name, unit := range earlierNames {
		require.NotEmpty(t, served[name].GetMetric(), name)
		require.Equal(t, served[name+"_"+unit].GetType(), served[name].GetType(), name)
		require.Equal(t, served[name+"_"+unit].GetMetric(), served[name].GetMetric(), name)
	}
}
