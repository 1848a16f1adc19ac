package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/daemon"
)

// otherInputs are the placeholders, and the flags without one, that have no entry in keywordTable and name no topic, group or user.
var otherInputs = strings.Fields("" +
	// Any text has a meaning.
	"TEXT KEY --key --tag --purpose --comment --name NAME=VALUE NAME=VALUE… PROGRAM ARGUMENT… -- " +
	// The command or the server parses the value, or looks it up.
	"FILE DIR FOLDER LOCATION URL ADDRESS ADDRESSES NODE OLD NEW REGION NAME ID ID… TRANSACTIONAL_ID XID BROKER POSITION NUMBER… VERSION RECEIVER RESOURCE " +
	"PLACE TIME PATH CONDITION EXPRESSION COUNT SIZE THRESHOLD OLD=NEW key:PROPERTY " +
	"QUEUE HOST EXCHANGE BINDING SOURCE DESTINATION SOURCE|DESTINATION PATTERN TAGS TAG")

// ownKeywords are checked by their commands.
var ownKeywords = strings.Fields("KIND MODE STEP SHELL STATE LEVEL TYPE CODEC --perm --header --protocol --durability")

const nonsense = "frobnicate"

// A new argument or flag has to say by its placeholder what it takes, and one that takes keywords has to refuse other words.
func TestEveryKeywordIsChecked(t *testing.T) {
	t.Chdir(t.TempDir())
	l := startLive(t)
	checked := 0
	walk(newRoot(nil, nil), func(c *cobra.Command) {
		if cli.IsParent(c) || c.Parent().Hidden || c.Flags().Lookup("set") != nil { // daemon.Load checks settings
			return
		}
		check := func(flag, placeholder string, args []string) {
			input := placeholder
			if placeholder == "string" || placeholder == "stringArray" {
				input = "--" + flag
			}
			if keywordsOf(c, flag, placeholder) == nil && (!slices.Contains(ownKeywords, input) || flag == "error-kind") {
				known := placeholderKinds[input] != "" || slices.Contains(otherInputs, input) || flag == "error-kind"
				require.True(t, known, "%s: %s needs keywords, or a known placeholder", c.CommandPath(), input)
				return
			}
			code, stdout, stderr := metaq(args...)
			require.Equal(t, []any{exitUsage, ""}, []any{code, stdout}, "%q: %s", args, stderr)
			require.Regexp(t, nonsense+"|--"+flag+`\b.`, stderr, "%q", args)
			checked++
		}
		example := exampleOf(t, c, l.server)
		for i, placeholder := range cli.Placeholders(c) {
			args := slices.Concat(strings.Fields(c.CommandPath())[1:], slices.Repeat([]string{"x"}, len(cli.Placeholders(c))))
			args[len(args)-len(cli.Placeholders(c))+i] = nonsense
			if c.Flags().Lookup("server") != nil {
				args = append(args, "--server", l.server)
			}
			check("", placeholder, args)
		}
		c.Flags().VisitAll(func(f *pflag.Flag) {
			placeholder, _ := pflag.UnquoteUsage(f)
			if strings.HasPrefix(f.Value.Type(), "string") {
				check(f.Name, placeholder, append(slices.Clone(example), "--"+f.Name+"="+nonsense))
			}
		})
	})
	require.Greater(t, checked, 50)
}

// exampleOf returns the arguments of a command's first example.
func exampleOf(t *testing.T, c *cobra.Command, server string) []string {
	t.Helper()
	lines := commandLines(c.Example)
	if len(lines) == 0 {
		return nil
	}
	if c.Flags().Lookup("server") != nil && c.Name() != "suite" {
		return append(lines[0], "--server", server)
	}
	return lines[0]
}

func TestAMissingNameGetsOurWordsAndTheNearestName(t *testing.T) {
	t.Chdir(t.TempDir())
	l := startLive(t)
	l.ok("topic create shop.orders")
	l.ok("group create my.app")
	const topic, group = `there is no topic "shop.ordrs"; did you mean "shop.orders"?`, `there is no group "my.apq"; did you mean "my.app"?`
	for want, lines := range map[string][]string{
		topic: {
			"topic show T", "topic stats T", "topic update T --queues 2", "topic resize T --queues 2", "topic delete T -y", "message get -t T", "message tail -t T",
			"message get -t T --contains x", "message get -t T --sql a>1", "message consume -t T -g my.app", "message trace 7 --trace-topic T", "timer list -t T",
			"offset show -g my.app -t T", "offset skip -g my.app -t T -y", "offset delete -g my.app -t T -y", "dead-letter list -g my.app -t T",
			"limit list topic T", "limit slowed topic T", "limit set topic T --messages 1", "audit topic T", "archive verify T", "export parquet -t T --to x",
		},
		group: {
			"group show G", "group members G", "group running G", "group progress G", "group update G --retry-max 1", "group delete G -y", "breaker open G",
			"offset show -g G -t shop.orders", "offset show -g G -t shop.orders --members", "offset reset -g G -t shop.orders --to earliest -y",
			"offset clone --from G -g my.app -t shop.orders -y", "dead-letter list -g G", "dead-letter resend -g G --from earliest -y", "limit list group G",
		},
		`there is no user "bob"`: {"audit --user bob", "access clients bob", "alarm list --owner bob", "application list --owner bob"},

		`no attribute "breaker.mod" (did you mean breaker.mode?)`: {"group update my.app --attribute breaker.mod=hold"},
		"--queue is -5":                   {"topic stats shop.orders -q -5"},
		"negative":                        {"message tail -t shop.orders -c -1", "audit --limit -1"},
		"no such queue":                   {"message get -t shop.orders --contains x -q 99"},
		"did you mean retention-time or ": {"cluster config retention=7d"},
	} {
		for _, line := range lines {
			line = regexp.MustCompile(`\bG\b`).ReplaceAllString(regexp.MustCompile(`\bT\b`).ReplaceAllString(line, "shop.ordrs"), "my.apq")
			code, stdout, stderr := metaq(append(strings.Fields(line), "--server", l.server)...)
			require.NotEqual(t, exitDone, code, line)
			require.Empty(t, stdout, line)
			require.Contains(t, stderr, want, line)
			require.NotRegexp(t, `apply first|NOT_EXIST|apache\.org|\|`, stderr, line)
		}
	}
	fails(t, "has nothing of topic", "", "log show "+l.data+" -t shop.ordrs")
	_, _, stderr := metaq("message", "send", "-t", "shop.ordrs", "-b", "x", "--server", l.server)
	require.Equal(t, "note: topic shop.ordrs did not exist, and this send has created it; did you mean \"shop.orders\"?\n"+
		"note: RocketMQ's clients find it under the name shop|ordrs\n", stderr)
}

func TestNamesWithDotsAndBlanks(t *testing.T) {
	l := startLive(t)
	run := func(line string) string {
		t.Helper()
		code, stdout, stderr := metaq(append(commandLines("metaq " + line)[0], "--server", l.server)...)
		require.Equal(t, exitDone, code, "%s: %s", line, stderr)
		return stdout + stderr
	}
	require.Equal(t, "topic shop.orders created\nnote: RocketMQ's clients find it under the name shop|orders\n", run("topic create shop.orders --queues 1"))
	fails(t, "for a Kafka group of that name, create a%2Fb", "", "group create a/b")
	run("group create my%20app")
	run("message send -t shop.orders -b x")
	for _, step := range [][2]string{
		{"offset reset -g 'my app' -t shop.orders --to earliest -y", "1 offsets of group my app set"},
		{"group progress 'my app'", "shop.orders"},
		{"offset show -g 'my app' -t shop.orders --member x", `group my app has no broadcast member "x"`},
		{"group update 'my app' --attribute team=shop", `the attribute "team" has no effect`},
		{"message send -t shop.orders -b kafka -p 'KEYS=John Smith'", "SUCCESS"},
		{"message get -t shop.orders -k 'John Smith'", "John Smith"},
		{"message get -k 'John Smith'", "shop.orders"},
		{"apply subscription 'shop.orders@my app' --purpose bills --rate 1 --adopt --owner shop", "shop.orders@my app"},
		{"group list", "my app"},
		{"topic list", "shop.orders"},
		{"limit set topic shop.orders --messages 100", "shop.orders"},
		{"limit set group 'my app' --messages 100", "my app"},
		{"audit list topics shop.orders", "shop.orders"},
		{"alarm rule set lag --subject 'my app' --above 5", "rule for lag set"},
		{"alarm rule list", "my app"},
		{"message consume -t shop.orders -g 'my app' -c 1", "broker-a/0@0 x"},
	} {
		out := run(step[0])
		require.Contains(t, out, step[1], step[0])
		if !strings.HasPrefix(step[0], "audit") { // the change has the stored state
			require.NotRegexp(t, `\||%20`, out, step[0])
		}
	}
	require.Contains(t, run("topic show shop.orders -o json"), `"topic": "shop|orders"`)
	require.Contains(t, run("group show 'my app' -o json"), `"group": "my%20app"`)
	_, completed, _ := metaq(cobra.ShellCompNoDescRequestCmd, "topic", "show", "--server", l.server, "shop.")
	require.Equal(t, "shop.orders\n:4\n", completed)
}

func TestARecommendedCommandIsSafeForAShell(t *testing.T) {
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	cli.SetNames(cmd, []cli.Name{{Kind: cli.KindGroup, Stored: "it%27s%20%24x"}, {Kind: cli.KindTopic, Stored: "a|b"}})
	require.Equal(t, "it's $x in a.b: see `metaq offset show -g 'it'\\''s $x' -t a.b`", cli.ShowNames(cmd, "it%27s%20%24x in a|b: see `metaq offset show -g it%27s%20%24x -t a|b`"))
}

func TestRulesTakeAndShowNamesWithDots(t *testing.T) {
	l := startLive(t, func(s *daemon.Settings) { s.InitialUser.Name, s.InitialUser.Secret = "root", "the-first-secret" })
	t.Setenv("METAQ_ACCESS_KEY", "root")
	t.Setenv("METAQ_SECRET_KEY", "the-first-secret")
	l.ok("access user add shop --role service --pub shop.*")
	l.ok("access rule set shop Group:my.app --actions SUB")
	require.Regexp(t, `(?s)Topic:shop\.\* .*Group:my\.app |Group:my\.app .*Topic:shop\.\* `, l.ok("access rule list"))
	require.Contains(t, l.ok("access rule list -o json"), "Topic:shop|*")
	require.Regexp(t, `Topic:shop\.orders +Pub +allowed`, l.ok("access why --user shop --action pub --topic shop.orders"))
	l.ok("access rule delete shop Group:my.app")
	fails(t, `there is no user "shpo"; did you mean "shop"?`, "", "audit --user shpo --server "+l.server)
}
