package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// both runs a command that must succeed, and gives what it prints to stdout and to stderr.
func (l *live) both(line string) (stdout, stderr string) {
	l.t.Helper()
	code, stdout, stderr := metaq(append(strings.Fields(line), "--server", l.server)...)
	require.Equal(l.t, exitDone, code, "%s: %s", line, stderr)
	return stdout, stderr
}

func TestADryRunSaysWhatAChangeOfOffsetsMeans(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 2")
	l.ok("message send --topic orders --body x --count 12345 --batch 500 --quiet")
	l.ok("group create billing")
	l.ok("offset skip --group billing --topic orders --yes")
	var show []admin.GroupOffset
	committed := func(group string) (sum int64) {
		l.json("offset show --group "+group+" --topic orders", &show)
		for _, o := range show {
			sum += max(o.Committed, 0)
		}
		return sum
	}
	require.Equal(t, int64(12345), committed("billing"))

	for line, want := range map[string]string{
		"offset reset --group billing --topic orders --to earliest --dry-run":               "would replay 12,345 messages",
		"offset reset --group billing --topic orders --to latest --dry-run":                 "would change nothing",
		"offset skip --group nobody --topic orders --create-group --dry-run":                "would read 0 messages and skip 12,345 messages",
		"offset reset --group nobody --topic orders --to earliest --create-group --dry-run": "would read 12,345 messages: group nobody has no offsets yet in 2 queues",
		"offset clone --from billing --group copy --topic orders --dry-run":                 "would read 0 messages and skip 12,345 messages",
		"offset reset --group billing --topic orders --to 2100-01-01T00:00 --dry-run":       "would change nothing",
		"offset reset --group billing --topic orders --to 0 --queue 0 --dry-run -o json":    "would replay 6,345",
	} {
		_, stderr := l.both(line)
		require.Contains(t, stderr, want, line)
	}
	require.Equal(t, int64(12345), committed("billing"), "nothing has changed")

	_, stderr := l.both("offset reset --group billing --topic orders --to 10 --queue 1 --yes")
	require.Contains(t, stderr, "1 offsets of group billing set")
	_, stderr = l.both("offset clone --from billing --group copy --topic orders --yes")
	require.Contains(t, stderr, "will read 5,990 messages and skip 6,355 messages")
	require.Equal(t, committed("billing"), committed("copy"))
	var plan []admin.Reset
	out, stderr := l.both("offset skip --group copy --topic orders --dry-run --output json")
	require.NoError(t, json.Unmarshal([]byte(out), &plan))
	require.Equal(t, plan[0].Skip+plan[1].Skip, 12345-committed("copy"))
	require.Contains(t, stderr, "would skip 5,990")
	l.ok("offset skip --group copy --topic orders --yes")
	require.Equal(t, int64(12345), committed("copy"))

	for line, want := range map[string]string{
		"offset clone --from nobody --group copy --topic orders --dry-run":  `there is no group "nobody"`,
		"offset clone --from billing --group copy --topic none --dry-run":   `there is no topic "none"`,
		"offset reset --group billing --topic orders --to 99999 --dry-run":  "has offsets",
		"offset reset --group nobody --topic orders --to 99999999999 --yes": "place",
	} {
		code, _, stderr := metaq(append(strings.Fields(line), "--server", l.server)...)
		if want != "place" {
			require.NotEqual(t, exitDone, code, line)
			require.Contains(t, stderr, want, line)
		}
	}
	code, _, stderr := metaq("offset", "clone", "--from", "a", "--group", "a", "--topic", "t", "--yes")
	require.Equal(t, exitUsage, code)
	require.Contains(t, stderr, "another group")
}

// Each change of an administrator is in the log, with who, when and from where.
func TestTheLogTellsWhoChangedWhat(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 1")
	l.ok("message send --topic orders --body x --count 3 --quiet")
	l.ok("group create billing")
	l.ok("offset reset --group billing --topic orders --to earliest --yes")
	l.ok("topic update orders --perm r")
	l.ok("cluster config fileReservedTime=48")
	l.ok("group delete billing --yes")
	l.ok("topic delete orders --yes")
	l.stop()
	changes := func(args ...string) (list []struct {
		Time           int64
		Actor, Command string
		Fields         map[string]any
	}) {
		code, stdout, stderr := metaq(append([]string{"log", "show", l.data, "--admin", "--output", "json"}, args...)...)
		require.Equal(t, exitDone, code, stderr)
		require.NoError(t, json.Unmarshal([]byte(stdout), &list))
		return list
	}
	var commands []string
	for _, c := range changes() {
		commands = append(commands, c.Command)
		require.Contains(t, c.Actor, "127.0.0.1:")
		require.Positive(t, c.Time)
	}
	require.Equal(t, []string{
		"put topic", "put group", "reset offsets", "put topic", "put setting", "delete group", "delete topic",
	}, commands, "what the server does by itself is left out")
	last := changes("--limit", "2")
	require.Len(t, last, 2)
	require.Equal(t, []string{last[0].Command, last[1].Command}, commands[len(commands)-2:])
	require.Len(t, changes("--topic", "orders"), 4)
	code, stdout, _ := metaq("log", "show", l.data, "--admin")
	require.Equal(t, exitDone, code)
	require.Contains(t, stdout, `"Name":"fileReservedTime"`)
	require.Contains(t, stdout, "WHO")
	require.NotContains(t, stdout, "Actor", "it has a column of its own")
}

func TestMembersAndProducersAreAsked(t *testing.T) {
	s := startScript(t)
	s.answers[protocol.ReqGetConsumerRunningInfo] = func(_, reply *protocol.Command) {
		reply.Body = []byte(`{"jstack":"TID: 1","mqTable":{{"brokerName":"broker-a","queueId":1,"topic":"orders"}:{"cachedMsgCount":7,"commitOffset":5}},"properties":{"a":"b"}}`)
	}
	s.answers[protocol.ReqConsumeMessageDirectly] = body(protocol.ConsumeMessageDirectlyResult{ConsumeResult: "CR_LATER", SpentTimeMills: 3})
	s.answers[protocol.ReqGetAllProducerInfo] = body(protocol.ProducerTableInfo{Data: map[string][]protocol.ProducerInfo{
		"P": {{ClientId: "p1", Language: "JAVA", Version: 513, RemoteIP: "/10.0.0.1:5", LastUpdateTimestamp: 1796082327709}},
		"Q": {{ClientId: "q1", Language: "GO", Version: 317, RemoteIP: "10.0.0.2:5"}},
	}})
	for line, want := range map[string][]string{
		"group running billing --client c1 --stacks": {"c1", "orders", "broker-a", "5", "7", "TID: 1"},
		"group producers":   {"P", "p1", "10.0.0.1:5", "JAVA", "5.5.0", "Q", "4.5.2"},
		"group producers P": {"p1"},
		"message push 7F00000100002A9F0000000000001000 --group billing --client c": {"CR_LATER", "3"},
	} {
		code, stdout, stderr := metaq(append(strings.Fields(line), "--server", s.addr)...)
		require.Equal(t, exitDone, code, "%s: %s", line, stderr)
		for _, w := range want {
			require.Contains(t, stdout, w, line)
		}
		if line == "group producers P" {
			require.NotContains(t, stdout, "q1")
		}
		code, stdout, _ = metaq(append(strings.Fields(line), "--server", s.addr, "--output", "json")...)
		require.Equal(t, exitDone, code)
		require.True(t, json.Valid([]byte(stdout)), stdout)
	}
	s.answers[protocol.ReqGetConsumerRunningInfo] = refusal(protocol.RespSystemError, "The Consumer <billing> <c2> not online")
	code, _, stderr := metaq("group", "running", "billing", "--client", "c2", "--server", s.addr)
	require.Equal(t, exitFailed, code)
	require.Contains(t, stderr, "not online")
	code, _, stderr = metaq("message", "push", "nonsense", "--group", "g", "--client", "c", "--server", s.addr)
	require.Equal(t, exitFailed, code)
	require.Contains(t, stderr, "no offset id")
	code, _, _ = metaq("message", "push", "x", "--server", s.addr)
	require.Equal(t, exitUsage, code)
}
