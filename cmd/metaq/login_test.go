package main

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// TestMain keeps the logins of whoever runs the tests away from them.
func TestMain(m *testing.M) {
	for _, name := range []string{cli.ServerVariable, "NAMESRV_ADDR", cli.TokenVariable, cli.AccessKeyVariable, cli.SecretKeyVariable, cli.ContextVariable} {
		os.Unsetenv(name)
	}
	os.Setenv(cli.LoginFileVariable, os.DevNull)
	m.Run()
}

// ownLoginFile gives a test a file of saved logins.
func ownLoginFile(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "config", "logins.json")
	t.Setenv(cli.LoginFileVariable, path)
	return path
}

// runLine runs a command without --server, and returns all that it prints and its error.
func runLine(input, line string) (string, error) {
	var out strings.Builder
	root := newRoot(&out, &out)
	root.SetIn(strings.NewReader(input))
	root.SetArgs(strings.Fields(line))
	if cmd, _, _ := root.Find(strings.Fields(line)); cmd.Flags().Lookup("timeout") != nil {
		root.SetArgs(append(strings.Fields(line), "--timeout", "1m"))
	}
	err := root.Execute()
	return out.String(), err
}

func succeeds(t *testing.T, input, line string) string {
	t.Helper()
	out, err := runLine(input, line)
	require.NoError(t, err, line)
	return out
}

func fails(t *testing.T, why, input, line string) {
	t.Helper()
	_, err := runLine(input, line)
	require.ErrorContains(t, err, why, line)
}

func TestASavedLoginCountsForEveryCommand(t *testing.T) {
	l, path := startLive(t), ownLoginFile(t)
	fails(t, "has no users", "x", "login --token -s "+l.server)
	password := l.ok("access init")
	fails(t, "password is wrong", "wrong", "login admin -s "+l.server)
	require.NoFileExists(t, path)
	succeeds(t, password, "login admin --tls-insecure --context admin -s "+l.server)
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode().Perm())
	content, _ := os.ReadFile(path)
	require.NotContains(t, string(content), strings.TrimSpace(password))

	succeeds(t, "", "topic create T")
	succeeds(t, "", "message send --topic T --body hello")
	require.Regexp(t, `admin +127\S+ +create +topic +T`, succeeds(t, "", "audit topic T"))
	succeeds(t, l.ok("access user add guest --role viewer"), "login guest --context guest -s "+l.server)
	for line, role := range map[string]string{
		"topic delete T --yes": "operator", "topic update T --queues 2": "operator", "group create G": "developer", "message send --topic T --body x": "developer",
		"cluster config fileReservedTime=1": "administrator", "cluster config fileReservedTime=1 --broker broker-a": "administrator", "access user add x": "administrator",
	} {
		fails(t, "needs the role "+role, "", line)
	}
	for _, line := range []string{"topic list", "timer list", "txn list", "cluster show"} {
		succeeds(t, "", line)
	}
	fails(t, "guest may not see the bodies", "", "message tail --topic T --from earliest --count 1")
	require.Contains(t, succeeds(t, "", "cluster status"), "a single server")
	succeeds(t, "", "group create G --context admin")
	require.Regexp(t, `admin +false +\S+ +true +admin +session.*\nguest +true`, succeeds(t, "", "context list"))
	require.NotContains(t, succeeds(t, "", "context list -o json"), "mq_")

	other := startScript(t)
	require.Contains(t, succeeds(t, "", "topic list -s "+other.addr), "without one", "a saved credential goes only to its own server")
	fails(t, "checks no token", "", "topic list --context guest -s "+other.addr)

	var saved cli.Contexts
	content, _ = os.ReadFile(path)
	require.NoError(t, json.Unmarshal(content, &saved))
	succeeds(t, "", "logout")
	fails(t, "revoked or expired", "", "topic list --token-file "+l.saved("\ufeff"+saved.ByName["guest"].Token+"\r\n\r\n"))
	fails(t, "no login is saved", "", "logout")
	succeeds(t, "", "context use admin")
	succeeds(t, password, "login")
	succeeds(t, "", "context delete guest")
	fails(t, `no context "guest"`, "", "topic list --context guest")
	require.NoError(t, os.Chmod(path, 0o644))
	fails(t, "chmod 600", "", "topic list")
	succeeds(t, "", "topic list --context none -s "+l.server)
}

// TestNoCommandIgnoresItsCredential runs each command that takes --server on loopback, where it would succeed without one.
func TestNoCommandIgnoresItsCredential(t *testing.T) {
	l := startLive(t)
	l.ok("topic create T")
	l.ok("group create G")
	l.ok("topic create %DLQ%G")
	var sent []struct {
		OffsetID string `json:"offset_id"`
	}
	l.json("message send --topic T --body x", &sent)
	l.ok("access init")
	id := sent[0].OffsetID
	arguments := map[string]string{
		"topic": "T", "topic list": "", "topic update": "T --queues 2", "topic resize": "T --queues 2", "group": "G", "group list": "", "group update": "G --retry-max 1",
		"message": id, "message send": "--topic T --body x", "message tail": "--topic T", "message push": id + " --group G --client c", "message resend": id + " --group G",
		"message consume": "--topic T --group G --idle 1ms",
		"offset":          "--group G --topic T", "offset reset": "--group G --topic T --to earliest", "offset clone": "--group H --from G --topic T",
		"export": "--topic T --to " + t.TempDir(), "export rocketmq": "--to " + l.server,
		"timer": "1", "timer list": "", "txn": "1", "txn list": "", "txn resume": id, "txn branch list": "", "txn kafka list": "",
		"txn abandoned list": "", "txn abandoned resume": "broker-a 1", "txn abandoned dismiss": "broker-a 1",
		"cluster": "n:1", "cluster status": "", "cluster spools": "", "cluster takeover": "", "cluster show": "", "cluster config": "", "cluster rebalance": "", "cluster recover": "--shard broker-a",
	}
	secret := l.saved("wrong")
	walk(newRoot(io.Discard, io.Discard), func(c *cobra.Command) {
		path := strings.TrimPrefix(c.CommandPath(), "metaq ")
		group, _, _ := strings.Cut(path, " ")
		if _, covered := arguments[group]; !covered || c.Flags().Lookup("server") == nil { // the other groups speak only HTTP
			return
		}
		line, own := arguments[path]
		if !own {
			line = arguments[group]
		}
		line = path + " " + line + " -s " + l.server
		if c.Flags().Lookup("yes") != nil {
			line += " --yes"
		}
		fails(t, "revoked or expired", "", line+" --token-file "+l.saved("mq_00_wrong"))
		fails(t, "revoked or expired", "", line+" --token-file "+secret)
		fails(t, "the access key or the secret is wrong", "", line+" --access-key admin --secret-key-file "+secret)
	})
}

func TestEachRuleThatIsSetHasItsOwnLine(t *testing.T) {
	l := startLive(t)
	ownLoginFile(t)
	succeeds(t, l.ok("access init"), "login admin -s "+l.server)
	l.ok("access user add monitor --role service")
	code, _, stderr := metaq("access", "rule", "set", "monitor", "Topic:*", "Group:*", "--actions", "get", "--server", l.server)
	require.Equal(t, exitDone, code, stderr)
	require.Equal(t, "monitor has the rule Custom: Allow Get on Topic:*\nmonitor has the rule Custom: Allow Get on Group:*\n", stderr)
}

func TestCommandsActWithAKey(t *testing.T) {
	l := startLive(t)
	ownLoginFile(t)
	succeeds(t, l.ok("access init"), "login admin --context admin -s "+l.server)
	l.ok("topic create T")
	l.ok("access user add shop --role service")
	l.ok("access rule set shop Topic:T --actions pub,get")
	secret := l.ok("access key create shop")
	require.Contains(t, succeeds(t, secret, "login shop --key --context shop -s "+l.server), "as shop")
	for _, mode := range []string{"false", "true"} {
		succeeds(t, "", "cluster config --context admin require-authentication="+mode)
		succeeds(t, "", "message send --topic T --body x")
		succeeds(t, "", "topic show T")
		fails(t, "has no permission", "", "topic delete T --yes")
		succeeds(t, "", "bench produce --topic T --count 10 --transaction --tls-insecure")
		fails(t, "the load met problems", "", "bench consume --topic T --to-end --pop --group G") // the key has no rule for it
	}
	succeeds(t, "", "bench consume --topic T --to-end --pop --context admin")
	fails(t, "metaq login", "", "message send --topic T --body x --context none -s "+l.server)

	t.Setenv(cli.AccessKeyVariable, "shop")
	fails(t, "needs both a name", "", "topic show T")
	t.Setenv(cli.SecretKeyVariable, secret)
	succeeds(t, "", "context use admin")
	fails(t, "User:shop has no permission", "", "topic delete T --yes")
	succeeds(t, "", "topic delete T --yes --context admin")
}

func TestAServerWithoutLoginsIsNamed(t *testing.T) {
	s := startScript(t)
	ownLoginFile(t)
	require.Contains(t, succeeds(t, "secret", "login shop --key -s "+s.addr), "unchecked")
	succeeds(t, "", "topic list")
	t.Setenv(cli.TokenVariable, "mq_00_token")
	require.Contains(t, succeeds(t, "", "topic list"), "runs without $METAQ_TOKEN")
	s.answers[protocol.ReqUpdateAndCreateTopic] = refusal(protocol.RespNoPermission, "no")
	t.Setenv(cli.TokenVariable, "")
	fails(t, "run `metaq login`", "", "topic create news --context none -s "+s.addr)
}
