package admin

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// recordedTraces are bodies of trace messages as clients have sent them.
func recordedTraces(t testing.TB) (bodies [][]byte) {
	t.Helper()
	lines, err := os.ReadFile("testdata/traces.jsonl")
	require.NoError(t, err)
	for line := range bytes.Lines(lines) {
		var v struct{ Client, Body string }
		require.NoError(t, json.Unmarshal(line, &v))
		require.NotEmpty(t, v.Client)
		bodies = append(bodies, []byte(v.Body))
	}
	return bodies
}

// trace builds the body of a trace message from text in which | separates fields and a newline separates records.
func trace(text string) []byte {
	return []byte(strings.NewReplacer("|", "\x01", "\n", "\x02").Replace(text))
}

func TestTracesOfTheJavaClient(t *testing.T) {
	events, bad := ParseTrace(recordedTraces(t)[0])
	require.Zero(t, bad)
	require.Equal(t, []TraceEvent{{
		Kind: TraceSent, Time: 1795974118396, Region: "DefaultRegion", Group: "PG_trace", Topic: "VTrace", MessageID: "C00002022A884E0E2F2A93FE53FB0000",
		Tag: "TagA", Keys: "tk", StoreHost: "127.0.0.2:20911", Size: 6, Cost: 947, Type: "normal", OffsetID: "7F000002000051AF0000000000007464", Success: new(true),
	}}, events)

	events, bad = ParseTrace(trace("SubBefore|1795974119000|DefaultRegion|CG|REQ1|M1|2|null\nSubBefore|1795974119000|DefaultRegion|CG|REQ1|M2|0|k2\n" +
		"SubAfter|REQ1|M1|12|false|null|4|1795974119012|CG\nEndTransaction|5|R|PG|T|M3|null|null|h:1|1|TX|COMMIT_MESSAGE|true\nRecall|6|R|PG|T|M4|true\n"))
	require.Zero(t, bad)
	require.Equal(t, []TraceEvent{
		{Kind: TraceGiven, Time: 1795974119000, Region: "DefaultRegion", Group: "CG", RequestID: "REQ1", MessageID: "M1", Retries: 2},
		{Kind: TraceGiven, Time: 1795974119000, Region: "DefaultRegion", Group: "CG", RequestID: "REQ1", MessageID: "M2", Keys: "k2"},
		{Kind: TraceConsumed, RequestID: "REQ1", MessageID: "M1", Cost: 12, Success: new(false), Outcome: "failed", Time: 1795974119012, Group: "CG"},
		{Kind: TraceTransaction, Time: 5, Region: "R", Group: "PG", Topic: "T", MessageID: "M3", StoreHost: "h:1", Type: "half", TransactionID: "TX", State: "COMMIT_MESSAGE", FromCheck: true},
		{Kind: TraceRecalled, Time: 6, Region: "R", Group: "PG", Topic: "T", MessageID: "M4", Success: new(true)},
	}, events)
}

// Recorded from producers and consumers in Java and Go: one message each, sent, given and consumed.
func TestRecordedTraces(t *testing.T) {
	bodies := recordedTraces(t)
	require.Len(t, bodies, 5)
	for _, client := range [][][]byte{bodies[1:3], bodies[3:5]} {
		events, bad := ParseTrace(slices.Concat(client...))
		require.Zero(t, bad)
		require.Len(t, events, 3)
		sent, given, consumed := events[0], events[1], events[2]
		require.Equal(t, []string{TraceSent, TraceGiven, TraceConsumed}, []string{sent.Kind, given.Kind, consumed.Kind})
		for _, e := range events {
			require.Equal(t, sent.MessageID, e.MessageID)
			require.Equal(t, "key-traced", e.Keys)
			require.Positive(t, e.Time)
		}
		require.Equal(t, "TagA normal 6", fmt.Sprint(sent.Tag, " ", sent.Type, " ", sent.Size))
		require.Equal(t, given.RequestID, consumed.RequestID)
		require.Equal(t, given.Group, consumed.Group)
		require.Equal(t, "success", consumed.Outcome)
		require.Equal(t, new(true), consumed.Success)
	}
}

// The Go client appends its address.
func TestTracesOfTheGoClient(t *testing.T) {
	events, bad := ParseTrace(trace("Pub|1|R|PG|T|M1|a|k|h:1|5|3|3|OFF|true|10.0.0.7\nSubBefore|2|R|CG|REQ|M1|0|null|10.0.0.8\nSubAfter|REQ|M1|4|true|null|0|6|CG\n"))
	require.Zero(t, bad)
	require.Equal(t, []TraceEvent{
		{Kind: TraceSent, Time: 1, Region: "R", Group: "PG", Topic: "T", MessageID: "M1", Tag: "a", Keys: "k", StoreHost: "h:1", Size: 5, Cost: 3, Type: "delay", OffsetID: "OFF", Success: new(true), Client: "10.0.0.7"},
		{Kind: TraceGiven, Time: 2, Region: "R", Group: "CG", RequestID: "REQ", MessageID: "M1", Client: "10.0.0.8"},
		{Kind: TraceConsumed, RequestID: "REQ", MessageID: "M1", Cost: 4, Success: new(true), Outcome: "success", Time: 6, Group: "CG"},
	}, events)
}

// C016: records with fewer fields are read; the C++ client writes them, and "dKey" where it has no keys.
func TestC016OldTracesHaveFewerFields(t *testing.T) {
	events, bad := ParseTrace(trace("Pub|1|R|PG|T|M1||k|h:1|5|3|0|OFF|true\nSubBefore|2|R|CG|REQ|M1|1|dKey\nSubAfter|REQ|M1|4|true|dKey\n" +
		"Pub|1|R|PG|T|M1|a|k|h:1|5|3|0|false\nSubBefore|2|R|CG|REQ|M1|1\nSubAfter|REQ|M1|4|true"))
	require.Zero(t, bad)
	require.Len(t, events, 6)
	require.Equal(t, TraceEvent{Kind: TraceGiven, Time: 2, Region: "R", Group: "CG", RequestID: "REQ", MessageID: "M1", Retries: 1}, events[1])
	require.Equal(t, TraceEvent{Kind: TraceConsumed, RequestID: "REQ", MessageID: "M1", Cost: 4, Success: new(true)}, events[2])
	require.Equal(t, new(false), events[3].Success, "the oldest producers do not tell the offset id")
	require.Empty(t, events[3].OffsetID)
	require.Equal(t, events[1], events[4])
	fillMissingTraceFields(events)
	require.Equal(t, TraceEvent{Kind: TraceConsumed, RequestID: "REQ", MessageID: "M1", Cost: 4, Success: new(true), Group: "CG", Region: "R", Time: 6, Retries: 1}, events[2])
}

func TestBrokenTracesHinderNoOthers(t *testing.T) {
	events, bad := ParseTrace(trace("\nPub|1\nWho|1|2|3\nSubBefore|x|R|CG|REQ|M1|0|k\nSubAfter|REQ|M1|4|maybe|k\nPub|1|R|PG|T|M1|a|k|h:1|5|3|many|OFF|true\n" +
		"Pub|1|R|PG|T|M1|a|k|h:1|5|3|77|OFF|true|c|what comes later|and more\n|\n"))
	require.Equal(t, 6, bad)
	require.Len(t, events, 1)
	require.Equal(t, "77", events[0].Type, "a type that we do not know")
	require.Equal(t, "c", events[0].Client)
	events, bad = ParseTrace(nil)
	require.Empty(t, events)
	require.Zero(t, bad)
}

func FuzzParseTrace(f *testing.F) {
	for _, body := range recordedTraces(f) {
		f.Add(body)
	}
	f.Add(trace("SubBefore|2|R|CG|REQ|M1|0|null|10.0.0.8\nSubAfter|REQ|M1|4|true|null|0|6|CG\nEndTransaction|5|R|PG|T|M3|null|null|h:1|1|TX|COMMIT_MESSAGE|true"))
	f.Add(trace("Pub|1|R|PG|T|M1|a|k|h:1|5|3|0|false\nRecall|6|R|PG|T|M4|true\n"))
	f.Fuzz(func(t *testing.T, body []byte) {
		events, bad := ParseTrace(body)
		records := 0
		for record := range strings.SplitSeq(string(body), "\x02") {
			if record != "" {
				records++
			}
		}
		require.Equal(t, records, len(events)+bad)
		for _, e := range events {
			require.Contains(t, []string{TraceSent, TraceGiven, TraceConsumed, TraceTransaction, TraceRecalled}, e.Kind)
		}
		fillMissingTraceFields(events)
	})
}
