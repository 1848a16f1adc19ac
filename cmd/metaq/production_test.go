package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/tools/doctor"
)

// test/examples/production shows a cluster without a miss.
func TestEachMissOfTheChecklistHasItsCommand(t *testing.T) {
	l := startLive(t, func(s *daemon.Settings) {
		s.InitialUser, s.RestrictBodies, s.Durability = daemon.InitialUser{Name: "root", Secret: "a long enough secret"}, false, daemon.DurabilityAsync
		s.AlarmAllow = []string{"127.0.0.1"}
	})
	root := " --access-key root --secret-key-file " + l.saved("a long enough secret")
	misses := func() (checks []string) {
		code, stdout, stderr := metaq(strings.Fields("doctor --production -o json -s " + l.server + root)...)
		require.Equal(t, exitFailed, code, stderr)
		var list []doctor.Finding
		require.NoError(t, json.Unmarshal([]byte(stdout), &list), stderr)
		for _, f := range list {
			if f.State == doctor.OK {
				continue
			}
			checks = append(checks, f.Check)
			commands := regexp.MustCompile("`metaq (.*?)`").FindAllStringSubmatch(f.Do, -1)
			require.NotEmpty(t, commands, f.Check)
			for _, command := range commands {
				cmd, flags, err := newRoot(nil, nil).Find(strings.Fields(command[1]))
				require.NoError(t, err)
				require.NoError(t, cmd.ParseFlags(flags), f.Do)
				require.NoError(t, cmd.ValidateArgs(cmd.Flags().Args()), f.Do)
			}
		}
		return checks
	}
	lasting := []string{"nodes", "zone", "durability", "tls-cert-file", "tls-mode", "cluster-tls-mode", "initial-user", "external-url"}
	require.ElementsMatch(t, append([]string{"require-authentication", "restrict-bodies", "new topics and groups", "alarms", "backups"}, lasting...), misses())
	for _, line := range []string{
		"access enable --force", "cluster config restrict-bodies=true auto-create-topics=false auto-create-groups=false",
		"alarm receiver set ops webhook http://127.0.0.1:1/", "backup create --to " + t.TempDir(),
	} {
		l.ok(line + root)
	}
	require.ElementsMatch(t, lasting, misses())

	// A connection that only publishes is in no list of clients.
	publisher, err := amqptest.Dial(awaitReady(t, filepath.Join(l.data, "../ready"), nil)["amqp"].(string), amqptest.Options{User: "root", Secret: "a long enough secret"})
	require.NoError(t, err)
	defer publisher.Close()
	require.ElementsMatch(t, append(lasting, "clients"), misses())
	fails(t, "takes no folder and no settings", "", "doctor --production --zone a")
	fails(t, "add --production", "", "doctor -s "+l.server)
}

func TestAuditEventsGoToAFileAndATopic(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.jsonl")
	l := startLive(t, func(s *daemon.Settings) { s.AuditFile, s.AuditTopic = path, "audit" })
	l.ok("topic create audit --queues 1")
	l.ok("group create billing")
	l.until("message get -t audit --raw", `"name":"billing"`)
	l.stop()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Regexp(t, `(?m)^\{.*"action":"create".*"name":"billing".*\}$`, string(text))
}
