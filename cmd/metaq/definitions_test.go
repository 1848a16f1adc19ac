package main

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/cmd/metaq/internal/accesscmd"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/cmd/metaq/internal/definitionscmd"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/doctest"
	"github.com/metaqio/metaq/internal/testing/fuzzinput"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/metaqtest"
)

const allDefinitions = "testdata/definitions/all.yaml"

// asAdministrator adds the users root and ada, and returns the flags with which a command runs as root.
func (l *live) asAdministrator() string {
	var made struct{ Password string }
	require.NoError(l.t, l.request(`POST /access/init {"name":"root"}`, &made))
	flags := l.signIn("root", made.Password)
	l.ok("access user add ada --role developer" + flags)
	return flags
}

// imports imports a text, and returns a line for each change.
func (l *live) imports(text, flags string) (lines []string) {
	l.t.Helper()
	var changes []definitions.Change
	l.json("definitions import "+l.saved(text)+flags, &changes)
	for _, c := range changes {
		lines = append(lines, strings.Join(append([]string{c.Action + " " + c.Kind + " " + c.Name}, c.Details...), "; "))
	}
	return lines
}

func TestDefinitionsMoveIntoAnEmptyCluster(t *testing.T) {
	c := metaqtest.StartCluster(t, metaqtest.Setting("shards", "3"))
	testcluster.WaitPreferredLeaders(t, c.Addr(), 3)
	l := &live{t: t, server: c.Nodes()[0].Addr()}
	if c.Leader("") == c.Nodes()[0] {
		l.server = c.Nodes()[1].Addr()
	}
	root := l.asAdministrator()
	l.ok("environment set controlled --yes" + root)
	empty := l.ok("definitions export" + root)
	require.Equal(t, "{}\n", empty)
	content, err := os.ReadFile(allDefinitions)
	require.NoError(t, err)

	planned := l.says(exitDone, "dry run, nothing was changed: 21 to create, 1 to update", "definitions import --dry-run "+allDefinitions+root)
	require.Equal(t, empty, l.ok("definitions export"+root))
	require.Equal(t, planned, l.says(exitDone, "21 created, 1 updated", "definitions import "+allDefinitions+root))
	require.Equal(t, string(content), l.ok("definitions export"+root))
	require.Empty(t, l.says(exitDone, "nothing differs", "definitions import "+allDefinitions+root))
	require.Empty(t, l.imports(l.ok("definitions export -o json"+root), root))
	require.JSONEq(t, "[]", l.ok("access key list -o json"+root))

	const summed = `{"exportTime":1,"topicConfigTable":{"summed":{"perm":6,"readQueueNums":16,"writeQueueNums":16}}}`
	l.says(exitDone, "divided among the 3 shards", "definitions import "+l.saved(summed)+root)
	require.Empty(t, l.imports("topics: [{name: summed, queues: 6}]", root))
}

func TestDefinitionsReplaceOnlyWhatTheyName(t *testing.T) {
	l := startLive(t)
	var manual string
	for _, page := range doctest.Pages(t) {
		if page.Path == "docs/guides/definitions.md" {
			manual = page.Blocks("yml")[0]
		}
	}
	require.Contains(t, l.says(exitFailed, "nothing was changed: 1 definition refused", "definitions import "+l.saved(manual)), "has no users yet")
	require.Equal(t, "{}\n", l.ok("definitions export"))
	root := l.asAdministrator()
	require.Contains(t, l.typing(manual, "definitions import -"+root), "create  alarm-rule")
	require.Equal(t, []string{"update group billing; attributes.team: default → \"shop\"; forbidden: default → [\"orders\"]; pop.orders: default → 2"},
		l.imports("groups: [{name: billing, retry_max: 5, attributes: {team: shop}, forbidden: [orders], pop: {orders: 2}}]", root))

	before := l.ok("definitions export" + root)
	const application = "applications: [{kind: topic, purpose: x, rate: 1, "
	for entry, why := range map[string]string{
		"groups: [{name: a, pop: {nowhere: 0}}]":                              "nowhere",
		"groups: [{name: a, pop: {orders: -1}}]":                              "write 0",
		"groups: [{name: a, retry_policy: soon}]":                             "no groupRetryPolicy",
		`groups: [{name: a, retry_policy: '{"type":"LINEAR"}'}]`:              "neither EXPONENTIAL",
		"groups: [{name: a}, {name: a}]":                                      "defined twice",
		"access: [{person: bob}]":                                             "no such user",
		"access: [{service: ada}]":                                            "the role developer",
		"access: [{owner: ada}]":                                              "either a service or a person",
		"access: [{service: a b}]":                                            "no name for a user",
		"access: [{service: a, owner: billing}]":                              "no person",
		"access: [{service: a}, {service: A}]":                                "defined twice",
		"access: [{service: a, rules: [{resource: orders, actions: [Pub]}]}]": "no resource",
		"access: [{service: a, rules: [{resource: '*', actions: [Pub]}, {resource: '*', actions: [Sub]}]}]": "two rules",
		application + "name: nowhere, owner: ada}]":                                                         "there is no topic nowhere",
		application + "name: fresh, owner: bob}]":                                                           "bob is no active user",
		application + "name: fresh}]":                                                                       "owner is missing",
		application + "name: fresh, owner: a}]\naccess: [{service: a}]":                                     "owner is a service",
		"alarm_rules: [{kind: lags}]":                                                                       "no kind of alarm",
		"alarm_rules: [{kind: lag, threshold: -1}]":                                                         "from 0 up",
	} {
		require.Contains(t, l.says(exitFailed, "nothing was changed", "definitions import "+l.saved("topics: [{name: fresh}]\n"+entry)+root), why)
	}
	l.says(exitUsage, `line 2: "queue" is not known here`, "definitions import "+l.saved("topics:\n  - {name: fresh, queue: 1}")+root)
	l.says(exitUsage, "decision is empty", "definitions import "+l.saved(`access: [{service: a, rules: [{resource: "*", actions: [All], decision: ""}]}]`)+root)
	require.Equal(t, before, l.ok("definitions export"+root))

	const less = `
topics: [{name: orders, queues: 8, attributes: {retention.time: ""}}]
groups: [{name: billing, retry_max: 5}]
access: [{service: billing, rules: [{resource: "group:billing", actions: [sub]}]}]
applications: [{kind: topic, name: orders, owner: root, purpose: Orders of the shop, rate: 200}]
`
	require.Equal(t, []string{
		`update topic orders; attributes.retention.time: "24h" → default`,
		`update group billing; attributes.team: "shop" → default; forbidden: ["orders"] → default; pop.orders: 2 → default`,
		`update service billing; owner: "ada" → default; + Custom: Allow Sub on Group:billing; - Custom: Allow Sub on Topic:orders`,
		`update application topic orders; owner: "ada" → "root"`,
	}, l.imports(less, root))
	require.Empty(t, l.imports(less, root))
	require.Empty(t, l.imports("alarm_rules: [{kind: lag, subject: billing, threshold: 5000, for_seconds: 5m}]", root), "it stays, and has the default of its kind")

	l.imports("groups: [{name: billing, forbidden: [orders], pop: {orders: 0}}]", root)
	l.ok("topic delete orders --yes" + root)
	exported := l.ok("definitions export" + root)
	require.NotContains(t, exported, "orders")
	require.Empty(t, l.imports(exported, root))
}

func TestDefinitionsFromTheFilesOfRocketMQ(t *testing.T) {
	l := startLive(t)
	l.ok("definitions import testdata/definitions/topics.json")
	l.ok("definitions import testdata/definitions/subscriptionGroup.json")
	require.Equal(t, `topics:
  - name: invoices
    read_queues: 6
    write_queues: 3
    writable: false
    attributes:
      message.type: FIFO
groups:
  - name: archive
    orderly: true
    retry_max: 5
    forbidden: [invoices]
`, l.ok("definitions export"))
	const queues = `{"topicConfigTable":{"a":{"readQueueNums":1,"writeQueueNums":1,`
	for text, why := range map[string]string{
		`{"topicConfigTable":{},"topicQueueMappingDetailMap":{"wide":{}}}`:              "wide: static topics",
		`{"subscriptionGroupTable":{"a":{"groupRetryPolicy":{"type":"EXPONENTIAL."}}}}`: "group a: the type of groupRetryPolicy",
		queues + `"perm":null}}}`:                        "topic a needs a number",
		queues + `"prem":4}}}`:                           "topic a needs a number",
		queues + `"perm":6,"topicFilterType":"MULTI"}}}`: "topic a: topicFilterType",
	} {
		l.says(exitUsage, why, "definitions import "+l.saved(text))
	}
}

func TestDefinitionsFromTheFileOfRabbitMQ(t *testing.T) {
	const file = " ../../internal/protocols/amqp/rabbitfile/testdata/definitions.json"
	l, other := startLive(t), startLive(t)
	root := l.asAdministrator()
	l.ok("environment set controlled --yes" + root)
	planned := l.says(exitDone, "dry run, nothing was changed: 17 to create, 0 to update, 16 skipped", "definitions import --dry-run"+file+root)
	require.Regexp(t, `skip +queue +history +MetaQ has no queues of the type stream`, planned)
	require.Equal(t, planned, l.says(exitDone, "17 created, 0 updated, 16 skipped", "definitions import"+file+root))
	l.says(exitDone, "nothing differs, 16 skipped", "definitions import"+file+root)

	exported := l.ok("definitions export" + root)
	otherRoot := other.asAdministrator()
	other.imports(exported, otherRoot)
	require.Equal(t, exported, other.ok("definitions export"+otherRoot))
	require.Empty(t, other.imports(l.ok("definitions export -o json"+root), otherRoot))

	oneHost := " " + l.saved(`{"queues": [{"name": "q", "durable": true}]}`)
	l.says(exitFailed, "does not name its virtual host", "definitions import"+oneHost+root)
	require.Contains(t, l.ok("definitions import --vhost a&b"+oneHost+root), "q in vhost a&b")
	l.says(exitUsage, "line 2: RabbitMQ's definitions are JSON", "definitions import "+l.saved("{\"rabbit_version\": \"4.2.5\",\n")+root)
	l.says(exitUsage, "--vhost is for RabbitMQ's files", "definitions import --vhost a "+l.saved(exported)+root)
}

func TestArgumentsKeepTheirTypesInAFile(t *testing.T) {
	l := startLive(t)
	const queues = `queues:
  - name: q
    arguments:
      list: [1, "1", 1.5, true, null]
      table:
        a: !!str " "
      x-dead-letter-exchange: ""
      x-dead-letter-routing-key: "7"
      x-max-length: 9223372036854775807
`
	l.imports(queues, "")
	require.Contains(t, l.ok("definitions export"), queues)
}

func TestAnEmptyDecisionDoesNotAllow(t *testing.T) {
	err := startLive(t).request(`POST /users/shop/rules {"rules": [{"resource": "*", "actions": ["All"], "decision": ""}]}`, nil)
	require.ErrorContains(t, err, "rules[0].decision")
}

func TestDefinitionsOfOtherShardsAreRenamed(t *testing.T) {
	l := startLive(t)
	east := l.saved("topics:\n- name: orders\n  shards:\n    east: {queues: 3}\n- name: pinned\n  attributes: {shard: east}\n")
	l.says(exitFailed, "this server lacks (east): put their topics on its own shards, as with --rename-shard east=broker-a", "definitions import "+east)
	l.says(exitUsage, "one of the file's shards, which are: east", "definitions import --rename-shard west=broker-a "+east)
	l.says(exitDone, "2 created", "definitions import --rename-shard east=broker-a "+east)
	require.Contains(t, l.ok("topic show orders"), "broker-a     3      3  rw")

	both := l.saved("topics:\n- name: orders\n  shards:\n    east: {queues: 3}\n    broker-a: {queues: 1}\n")
	l.says(exitUsage, "topic orders would have two entries for shard broker-a", "definitions import --rename-shard east=broker-a "+both)
}

// A file is refused and changes nothing, or it is imported whole: a second import then changes nothing, and neither does one of the export.
func FuzzDefinitions(f *testing.F) {
	for _, name := range []string{"topics.json", "subscriptionGroup.json"} {
		content, err := os.ReadFile("testdata/definitions/" + name)
		require.NoError(f, err)
		f.Add(content)
	}
	f.Add([]byte(`topics: [{name: T, read_queues: 2, write_queues: 1, attributes: {retention.time: 24h}}, {name: U, shards: {broker-a: {queues: 1}}}]
groups: [{name: G, retry_max: 3, retry_queues: 1, timeout_minutes: 9, attributes: {team: shop}, forbidden: [U], pop: {T: 2}}]`))
	f.Add([]byte(`access: [{service: shop, owner: ada, rules: [{resource: "Topic:T*", actions: [Pub, Sub], sources: [192.0.2.0/24]}]}]
applications: [{kind: topic, name: T, owner: ada, purpose: Orders, rate: 10, message_bytes: 512}]
alarm_rules: [{kind: lag, subject: G*, threshold: 50, for_seconds: 1, severity: critical}]`))
	f.Add([]byte(`queues: [{name: a.b, vhost: eu, arguments: {x-max-priority: 2, note: [1.5, {a: ~}]}, policy: {max-length: 3}}]
exchanges: [{name: eu%%e, type: topic, alternate: x, declaration: {declared: true}}]
bindings: [{name: b, from: "exchange:eu%%e", to: eu%%a.b, pattern: a*, declared: true}]`))
	fuzzinput.Series{Inputs: 1024, Start: startImports}.Fuzz(f)
}

func startImports(t testing.TB) (play func([]byte), check func()) {
	node := testcluster.NewNode(t)
	node.Start(t.Context(), testcluster.Config{
		Settings:  map[string]string{"data": "/data", "durability": "async", "segment-bytes": "16MiB"},
		Configure: func(o *server.Options) { o.Disk, o.Log = vfs.NewMem(), fuzzinput.Logger(t) },
	})
	shard := node.WaitOpen().Broker().Shard()
	flags := administratorFlags(t, node.Addr())
	ok := func(line, input string) string {
		out, err := runAlone(definitionscmd.New(), line+flags, input)
		require.NoError(t, err, input)
		return out
	}
	exported := ok("export", "")
	play = func(text []byte) {
		before, position := exported, shard.Applied()
		_, err := runAlone(definitionscmd.New(), "import -"+flags, string(text))
		if shard.Applied() != position { // all definitions are in the log
			exported = ok("export", "")
		}
		if err != nil {
			require.Equal(t, before, exported, err.Error())
			return
		}
		var again []definitions.Change
		require.NoError(t, json.Unmarshal([]byte(ok("import - -o json", string(text))), &again))
		require.Empty(t, slices.DeleteFunc(again, func(c definitions.Change) bool { return c.Action == definitions.Skip }))
		if exported != before {
			require.JSONEq(t, "[]", ok("import - -o json", exported))
		}
	}
	return play, func() { require.Equal(t, exported, ok("export", "")) }
}

// administratorFlags adds the users admin and ada, and returns the flags with which a command runs as admin.
func administratorFlags(t testing.TB, address string) string {
	flags, path := " --timeout 1m --server "+address, filepath.Join(t.TempDir(), "token")
	password, err := runAlone(accesscmd.New(), "init"+flags, "")
	require.NoError(t, err)
	token, err := runAlone(accesscmd.New(), "login admin"+flags, password)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, []byte(token), 0o600))
	flags += " --token-file " + path
	_, err = runAlone(accesscmd.New(), "user add ada --role developer"+flags, "")
	require.NoError(t, err)
	return flags
}

// runAlone runs a command without the others: building them all takes longer than refusing a file.
func runAlone(cmd *cobra.Command, line, input string) (string, error) {
	var out strings.Builder
	cmd.PersistentPreRunE, cmd.SilenceErrors, cmd.SilenceUsage = prepareInputs, true, true
	cmd.SetIn(strings.NewReader(input))
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	cmd.SetArgs(strings.Fields(line))
	ran, err := cmd.ExecuteC()
	if err != nil {
		err = errors.New(cli.EscapeLines(cli.ShowNames(ran, err.Error())))
	}
	return out.String(), err
}

func TestDefinitionsTakeNamesWithDots(t *testing.T) {
	l := startLive(t)
	root := l.asAdministrator()
	const dotted = `
topics: [{name: shop.orders}]
groups: [{name: my.app, forbidden: [shop.orders], pop: {shop.orders: 0}}]
access: [{service: shop, rules: [{resource: 'Topic:shop.*', actions: [Pub]}]}]
applications: [{kind: subscription, name: shop.orders@my.app, owner: ada, purpose: x, rate: 1}]
alarm_rules: [{kind: lag, subject: 'my.*', threshold: 5}]`
	planned := l.ok("definitions import --dry-run " + l.saved(dotted) + root)
	require.Contains(t, planned, "subscription shop.orders@my.app")
	require.NotContains(t, planned, "|")
	require.Equal(t, []string{
		"create topic shop|orders", "create group my|app", "create service shop", "create application subscription shop|orders@my|app", "create alarm-rule lag my|*",
	}, l.imports(dotted, root))
	for _, text := range []string{dotted, strings.ReplaceAll(dotted, ".", "|"), l.ok("definitions export" + root)} {
		require.Empty(t, l.imports(text, root))
	}
	l.says(exitFailed, "topic a.b: it is defined twice", "definitions import "+l.saved("topics: [{name: a.b}, {name: a|b}]")+root)
}
