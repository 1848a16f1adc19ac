package main

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/testing/xatest"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/message"
)

// commandRights are command lines with the rules that docs/reference/security.md names for them. A line that cannot succeed here has the text of its error.
var commandRights = []struct{ line, rules, fails string }{
	{line: "message send -t T --body x --key k", rules: "Topic:T=pub"},
	{line: "message get -t T", rules: "Topic:T=sub"},
	{line: "message get -t T --key k", rules: "Topic:T=sub"},
	{line: "message get -t T --contains x", rules: "Topic:T=sub"},
	{line: "message get ID", rules: "Topic:T=sub"},
	{line: "message tail -t T --from earliest --count 1", rules: "Topic:T=sub"},
	{line: "message consume -t T -g E --count 1", rules: "Topic:T=sub Group:E=sub"},
	{line: "message trace ID", rules: "Topic:RMQ_SYS_TRACE_TOPIC=get"},
	{line: "export parquet -t T --to DIR/once", rules: "Topic:T=sub"},
	{line: "export parquet -t T --to DIR/group --group E", rules: "Topic:T=sub Group:E=sub"},
	{line: "export rocketmq --to TARGET --dry-run", rules: "Cluster:*=get Topic:*=sub,get Group:*=get", fails: "nothing was copied:\n  open transactions (4)"},
	{line: "export rocketmq --to TARGET --dry-run", rules: "Cluster:*=get Topic:*=sub,get Group:E=get", fails: "no permission"},
	{line: "export rocketmq --to TARGET --dry-run", rules: "Cluster:*=get Topic:T=sub,get Group:*=get", fails: "no permission"},
	{line: "message send -t T --from-parquet DIR/once", rules: "Topic:T=pub"},

	{line: "topic create N", rules: "Topic:N=create"},
	{line: "topic update N --queues 2", rules: "Topic:N=update"},
	{line: "topic update N --queues 3", rules: "Topic:N=create,get"}, // as mqadmin does
	{line: "topic resize N --queues 4", rules: "Topic:N=update"},
	{line: "topic show N", rules: "Topic:N=get"},
	{line: "topic stats N", rules: "Topic:N=get"},
	{line: "topic list", rules: "Topic:*=list"},
	{line: "topic purge N --yes", rules: "Topic:N=delete"},
	{line: "topic delete N --yes", rules: "Topic:N=delete"},

	{line: "group create G", rules: "Group:G=create"},
	{line: "group update G --retry-max 3", rules: "Group:G=update"},
	{line: "group show G", rules: "Group:G=get"},
	{line: "group list", rules: "Group:*=list"},
	{line: "group members G", rules: "Group:G=get"},
	{line: "group running G", rules: "Group:G=get", fails: "nobody of group G is connected"},
	{line: "group producers", rules: "Cluster:*=get"},
	{line: "offset reset -g G -t T --to earliest --yes", rules: "Group:G=get,update Topic:T=get,update"},
	{line: "offset clone --from G -g H -t T --yes", rules: "Group:G=get,update Group:H=get,update Topic:T=get,update"},
	{line: "offset skip -g G -t T --yes", rules: "Group:G=get,update Topic:T=get,update"},
	{line: "offset show -g G -t T", rules: "Group:G=sub Topic:T=sub"},
	{line: "offset show -g G -t T --members", rules: "Group:G=get Topic:T=get"},
	{line: "group progress G", rules: "Group:G=get Topic:T=get"},
	{line: "message track ID", rules: "Topic:T=sub,get Group:E=get Group:G=get Group:H=get"},
	{line: "message push ID -g G --client c", rules: "Topic:T=sub Group:G=sub", fails: "online"},
	{line: "offset delete -g H -t T --yes", rules: "Group:H=update Topic:T=update"},
	{line: "group delete H --yes --topics", rules: "Group:H=delete"},

	{line: "dead-letter list", rules: "Group:*=get"},
	{line: "dead-letter list -g G", rules: "Group:G=sub"},
	{line: "dead-letter resend -g G --from earliest --yes", rules: "Group:G=sub"},
	{line: "message resend -g G --from earliest --yes", rules: "Group:G=sub"},
	{line: "dead-letter dismiss -g G --from earliest --yes", rules: "Group:G=sub"},

	{line: "timer list -t T", rules: "Topic:*=get"},
	{line: "timer show TIMER", rules: "Topic:*=get Topic:T=sub"},
	{line: "timer recall TIMER --yes", rules: "Topic:*=update"},
	{line: "txn list", rules: "Topic:*=get"},
	{line: "txn show FIRST", rules: "Topic:*=get Topic:orders=sub"},
	{line: "txn commit FIRST --yes", rules: "Cluster:*=update"},
	{line: "txn rollback SECOND --yes", rules: "Cluster:*=update"},
	{line: "txn resume ID", rules: "Cluster:*=update", fails: "can be resumed"},
	{line: "txn abandoned list", rules: "Cluster:*=get Topic:TRANS_CHECK_MAX_TIME_TOPIC=get"},
	{line: "txn abandoned resume broker-a FIRST", rules: "Cluster:*=update", fails: "can be resumed"},
	{line: "txn abandoned dismiss broker-a FIRST", rules: "Cluster:*=update", fails: "abandoned"},
	{line: "txn kafka list", rules: "Cluster:*=get"},
	{line: "txn kafka abort job --yes", rules: "Cluster:*=update", fails: "has no open transaction"},
	{line: "txn branch list", rules: "Cluster:*=get"},
	{line: "txn branch commit 1:aa: --yes", rules: "Cluster:*=get,update"},
	{line: "txn branch rollback 1:bb: --yes", rules: "Cluster:*=get,update"},
	{line: "txn branch forget 1:aa: --yes", rules: "Cluster:*=get,update"},

	{line: "limit set topic T --messages 100000", rules: "Topic:T=update"},
	{line: "limit remove topic T", rules: "Topic:T=update"},
	{line: "limit list", rules: "Cluster:*=get"},
	{line: "limit slowed", rules: "Cluster:*=get"},
	{line: "limit degradation", rules: "Cluster:*=get"},
	{line: "limit pin auto", rules: "Cluster:*=update"},
	{line: "breaker open G", rules: "Group:G=update"},
	{line: "breaker close G", rules: "Group:G=update"},
	{line: "breaker show G", rules: "Group:G=get"},
	{line: "breaker history G", rules: "Group:G=get"},
	{line: "breaker list", rules: "Cluster:*=get"},

	{line: "topic create U", rules: "Topic:U=create"},
	{line: "route exchange create X --type fanout", rules: "Exchange:X=create"},
	{line: "route exchange create Y --type fanout", rules: "Exchange:Y=create"},
	{line: "route exchange update Y --alternate X", rules: "Exchange:Y=update,sub Exchange:X=pub"},
	{line: "route exchange delete Y --yes", rules: "Exchange:Y=delete"},
	{line: "route exchange list", rules: "Exchange:*=list"},
	{line: "route publish X --body x", rules: "Exchange:X=pub", fails: "no binding"},
	{line: "route bind T U --name B", rules: "Topic:T=sub Topic:U=pub"},
	{line: "route show B", rules: "Topic:T=sub"},
	{line: "route pause B", rules: "Topic:T=sub"},
	{line: "route resume B", rules: "Topic:T=sub Topic:U=pub"},
	{line: "route update B --tags paid", rules: "Topic:T=sub Topic:U=pub"},
	{line: "route consent B", rules: "Topic:U=pub", fails: "the key of shop cannot do this"},
	{line: "route unbind B --discard --yes", rules: "Topic:T=sub"},
	{line: "route list", rules: "Cluster:*=get"},
	{line: "route graph", rules: "Cluster:*=get"},
	{line: "route explain T", rules: "Cluster:*=get"},

	{line: "queue list", rules: "Topic:*=get Group:*=get"},
	{line: "queue show Q", rules: "Topic:Q=get Group:Q=get", fails: "no queue 'Q'"},
	{line: "queue purge Q --yes", rules: "Topic:Q=update Group:Q=update", fails: "no queue 'Q'"},
	{line: "queue delete Q --yes", rules: "Topic:Q=delete", fails: "no queue 'Q'"},

	{line: "bench produce -t T --count 5", rules: "Topic:T=pub"},
	{line: "bench consume -t T --to-end", rules: "Topic:T=sub Group:metaq-bench=sub"},
	{line: "bench consume -t T --to-end --pop", rules: "Topic:T=sub Group:metaq-bench*=sub,delete"},
	{line: "cluster show", rules: "Cluster:*=get"},
	{line: "cluster config", rules: "Cluster:*=get"},
	{line: "cluster config fileReservedTime=50", rules: "Cluster:*=update"},
	{line: "definitions export", rules: "Cluster:*=get"},
	{line: "doctor --production", rules: "Cluster:*=get", fails: "a check failed"},
	{line: "audit", rules: "Cluster:*=get"},
	{line: "alarm list", rules: "Cluster:*=get"},
	{line: "archive status", rules: "Cluster:*=get"},
	{line: "archive topics", rules: "Cluster:*=get"},
	{line: "topic holders", rules: "Cluster:*=get"},
	{line: "application list", rules: "Cluster:*=get"},
}

func TestEachCommandOnTopicsAndGroupsHasItsRightsListed(t *testing.T) {
	groups := strings.Fields("message export topic group offset dead-letter timer txn limit breaker route queue")
	walk(newRoot(io.Discard, io.Discard), func(c *cobra.Command) {
		path := strings.TrimPrefix(c.CommandPath(), "metaq ")
		if c.Flags().Lookup("server") != nil && slices.Contains(groups, strings.Fields(path)[0]) {
			listed := func(row struct{ line, rules, fails string }) bool { return strings.HasPrefix(row.line+" ", path+" ") }
			require.True(t, slices.ContainsFunc(commandRights, listed), "%s needs a row here and in docs/reference/security.md", path)
		}
	})
}

func TestCommandsNeedOnlyTheDocumentedRules(t *testing.T) {
	l := startLive(t)
	var sent []admin.Sent
	var timers []admin.Timer
	l.json("message send -t T --body x", &sent)
	l.ok("message send -t T --body later --property DELAY=18")
	l.json("timer list", &timers)
	for _, key := range []string{"first", "second"} {
		l.ok(sendHalf + "x --key " + key)
	}
	for _, xid := range []string{"1:aa:", "1:bb:"} {
		require.NoError(t, xatest.Prepare(t.Context(), l.server, nil, xid, "T", "x"))
	}
	open, position := l.transactions(), func(p int64) string { return " " + strconv.FormatInt(p, 10) }
	fill := strings.NewReplacer(" ID", " "+sent[0].OffsetID, " DIR", " "+t.TempDir(), " TIMER", position(timers[0].Position),
		" FIRST", position(open["first"].Position), " SECOND", position(open["second"].Position), " TARGET", " "+startLive(t).server)
	root := l.asAdministrator()
	key := " -s " + l.server + " --access-key shop --secret-key-file " + l.saved(l.ok("access user add shop --role service --pub T"+root))
	l.ok("access enable --force" + root)
	for _, row := range commandRights {
		l.ok("access rule delete shop --all" + root)
		for rule := range strings.FieldsSeq(row.rules) {
			l.ok("access rule set shop " + strings.Replace(rule, "=", " --actions ", 1) + root)
		}
		t.Run(row.line, func(t *testing.T) {
			out, err := runLine("", fill.Replace(row.line)+key)
			require.NotRegexp(t, `(warning|note): .*no permission`, out)
			if row.fails == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, row.fails)
			}
		})
	}
	fails(t, `no permission to Update on "Topic:T"`, "", "topic update T --perm r"+key)
}

// largestRules have the longest names, all actions, and some IPv6 networks each.
func largestRules(networks int) (rules []access.Rule) {
	for i := range admission.MaxRules {
		r := access.Rule{Policy: admission.Default, Resource: fmt.Sprintf("Topic:%0*d", message.MaxLongTopic, i), Actions: strings.Fields("Pub Sub Create Update Delete Get List")}
		for k := range networks {
			r.Sources = append(r.Sources, fmt.Sprintf("2001:0db8:1111:2222:3333:4444:5555:%04x/128", k))
		}
		rules = append(rules, r)
	}
	return rules
}

func TestTheLargestRulesAndSlowLimitsReachAllShards(t *testing.T) {
	l, _ := startAtFollower(t)
	root := l.asAdministrator()
	file := func(networks int, limit string) string {
		rules := largestRules(networks)
		rules[0] = access.Rule{Resource: "Topic:T", Actions: []string{"Pub"}}
		text, err := json.Marshal(rules)
		require.NoError(t, err)
		return fmt.Sprintf(`{"topics": [{"name": "T"}], "access": [{"service": "shop", "rules": %s, "limit": {%s}}]}`, text, limit)
	}
	l.imports(file(12, `"messages": "20/m"`), root)
	key := " --access-key shop --secret-key-file " + l.saved(l.ok("access key create shop"+root))
	for _, shard := range []string{"broker-a", "broker-b", "broker-c"} {
		l.until("message send -t T --body x --broker "+shard+key, shard)
	}
	l.says(exitFailed, "user shop is over its limit of 20 messages a minute, which 3 shards share evenly", "message send -t T --body x --count 50 --broker broker-b"+key)
	l.until("limit slowed user shop"+root, "400/h")
	require.Regexp(t, `user +shop +20/m`, l.ok("limit list"+root))

	var events []struct{ ID string }
	l.json("audit rule shop"+root, &events)
	require.Contains(t, l.ok("audit --id "+events[0].ID+root), largestRules(0)[admission.MaxRules-1].Resource)
	exported := l.ok("definitions export" + root)
	require.Regexp(t, `messages: 1\s+messages_per_hour: 1200`, exported)
	require.Empty(t, l.imports(exported, root))
	require.Contains(t, l.says(exitFailed, "", "definitions import "+l.saved(file(0, `"messages": 5, "messages_per_hour": 100`))+root), "disagree")
	l.says(exitFailed, "the limit is 524288", "definitions import "+l.saved(file(16, ""))+root)
}
