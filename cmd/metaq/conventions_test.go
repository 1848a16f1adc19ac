package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
)

func TestSiblingsHaveTheSameFlags(t *testing.T) {
	t.Setenv("NAMESRV_ADDR", "mq.example.com")
	letters := map[string]string{"server": "s", "output": "o", "topic": "t", "group": "g", "queue": "q", "yes": "y", "file": "f"}
	requires := map[string]string{"broker": "shard", "server": "timeout", "raw": "terminator"}
	aboutQueues := []string{"message send", "message get", "message tail", "topic stats", "offset show", "offset reset", "offset skip", "offset clone", "group progress"}
	walk(newRoot(nil, nil), func(c *cobra.Command) {
		if c.HasSubCommands() {
			return
		}
		path, flags := c.CommandPath(), c.Flags()
		require.Equal(t, !slices.Contains(withoutResult, path), flags.Lookup("output") != nil, "%s: --output", path)
		if slices.Contains(aboutQueues, strings.TrimPrefix(path, "metaq ")) {
			require.NotNil(t, flags.Lookup("queue"), "%s: --queue", path)
		}
		flags.VisitAll(func(f *pflag.Flag) {
			if want, ok := letters[f.Name]; ok {
				require.Equal(t, want, f.Shorthand, "%s: the short form of --%s", path, f.Name)
			}
			if other, ok := requires[f.Name]; ok {
				require.NotNil(t, flags.Lookup(other), "%s has --%s, so it needs --%s", path, f.Name, other)
			}
			if f.Name == "server" && path != "metaq bench suite" { // by default, that starts a server
				require.Equal(t, "mq.example.com", f.DefValue, path)
			}
		})
	})
	_, byFlag, _ := metaq("--version")
	_, byCommand, _ := metaq("version")
	require.Equal(t, byCommand, byFlag)
}

func TestCommandsBehaveAlike(t *testing.T) {
	l := startLive(t)
	t.Setenv("NAMESRV_ADDR", l.server)

	t.Run("empty lists", func(t *testing.T) {
		walk(newRoot(nil, nil), func(c *cobra.Command) {
			line := strings.TrimPrefix(c.CommandPath(), "metaq ")
			if c.Name() == "list" && c.ValidateArgs(nil) == nil {
				if out, err := runLine("", line+" --output json"); err == nil { // some need a login or a flag
					require.NotContains(t, out, "null", line)
				}
			}
		})
		var description struct{ Paths map[string]map[string]any }
		api := apiclient.Client{Address: l.server}
		require.NoError(t, api.Do(t.Context(), http.MethodGet, "/openapi.json", nil, &description))
		answers := 0
		for path, methods := range description.Paths {
			var answer json.RawMessage
			if methods["get"] != nil && !strings.Contains(path, "{") && !strings.HasSuffix(path, "/events") && api.Do(t.Context(), http.MethodGet, path, nil, &answer) == nil {
				require.NotContains(t, string(answer), ":null", path)
				answers++
			}
		}
		require.Greater(t, answers, 15)
	})
	t.Run("addresses", func(t *testing.T) {
		for _, command := range []string{"topic list", "alarm list", "cluster status"} {
			for _, server := range []string{"127.0.0.1:1," + l.server, "http://" + l.server + "/console/topics"} {
				succeeds(t, "", command+" --server "+server)
			}
			fails(t, "the port is not 1 to 65535", "", command+" --server 127.0.0.1:0")
			fails(t, "TLS was asked for", "", command+" --tls --server http://"+l.server)
		}
	})
	t.Run("status of a single server", func(t *testing.T) {
		var s health.Status
		code, stdout, stderr := metaq("cluster", "status", "--output", "json")
		require.Equal(t, exitDone, code, stderr)
		require.NoError(t, json.Unmarshal([]byte(stdout), &s))
		require.Equal(t, []any{l.server, true, "broker-a"}, []any{s.Leader, s.Nodes[0].Up, s.Shards[0].Name})
		fails(t, "this is a single server", "", "cluster move-leader")
	})
	t.Run("a change has a result in JSON", func(t *testing.T) {
		require.JSONEq(t, `{"command": "topic create", "messages": ["topic orders created"]}`, l.ok("topic create orders --output json"))
		require.Empty(t, l.ok("group create billing"))
		var plan []struct{ Queue int32 }
		l.json("offset reset -g billing -t orders --to earliest -q 1 --dry-run", &plan)
		require.Equal(t, []struct{ Queue int32 }{{1}}, plan)
		code, stdout, _ := metaq("topic", "delete", "nowhere", "--yes", "--output", "json")
		require.Equal(t, []any{exitFailed, ""}, []any{code, stdout})
	})
	t.Run("completion", func(t *testing.T) { checkCompletion(t, l) })
	t.Run("control characters", func(t *testing.T) { checkEscapes(t, l) })
}

func checkCompletion(t *testing.T, l *live) {
	const noFiles, files = cobra.ShellCompDirectiveNoFileComp, cobra.ShellCompDirectiveDefault
	complete := func(line string, directive cobra.ShellCompDirective) []string {
		_, stdout, _ := metaq(append([]string{cobra.ShellCompNoDescRequestCmd}, strings.Split(line, " ")...)...)
		values := strings.Fields(stdout)
		require.Equal(t, fmt.Sprint(":", int(directive)), values[len(values)-1], line)
		return values[:len(values)-1]
	}
	for line, want := range map[string]string{
		"topic show ": "orders", "topic show TBW": "TBW102", "topic show orders ": "", "topic create ": "", "message tail --topic o": "orders",
		"group progress ": "billing", "offset clone --from ": "billing", "offset reset --to ": "earliest latest", "topic list --output ": "table json",
		"topic update orders --broker ": "broker-a", "alarm rule set dead-l": "dead-letters", "application show topic ": "orders", "message send --body ": "",
		"topic show --server 127.0.0.1:1 ": "", "topic show --server " + l.server + " ": "orders",
	} {
		require.Equal(t, want, strings.Join(complete(line, noFiles), " "), line)
	}
	require.Empty(t, complete("message send --file ", files))
	require.Empty(t, complete("log verify ", files))
	require.Contains(t, succeeds(t, "", "--help"), "completion")
	for _, shell := range shells {
		require.Contains(t, succeeds(t, "", "completion "+shell), cobra.ShellCompRequestCmd)
	}
}

func checkEscapes(t *testing.T, l *live) {
	const hostile = "x\x1b[2J\u009b\u202e"
	var sent []struct {
		ID string `json:"offset_id"`
	}
	l.json(fmt.Sprintf("message send -t orders -b %s --tag %[1]s -k %[1]s -p %[1]s=%[1]s", hostile), &sent)
	l.ok("message send -t orders -b x --delay 1h -k " + hostile)
	server := " --server " + l.server
	for _, line := range []string{
		"message get -t orders" + server, "message get " + sent[0].ID + server, "message tail -t orders --from earliest -c 1" + server, "timer list" + server,
		"topic show " + hostile + server, "log show " + l.data,
	} {
		for _, format := range []string{"table", "json"} {
			_, stdout, stderr := metaq(strings.Fields(line + " --output " + format)...)
			require.Regexp(t, `\\u202e|\\xe2`, stdout+stderr, line)
			require.Equal(t, cli.EscapeLines(stdout+stderr), stdout+stderr, line)
		}
	}
	require.Equal(t, hostile, l.ok("message tail -t orders --from earliest -c 1 --raw --terminator="), "a pipe gets the bytes")
}
