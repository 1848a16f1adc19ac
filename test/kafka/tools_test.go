//go:build kafka

package kafka_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
)

func TestTools(t *testing.T) {
	t.Run("metaq", func(t *testing.T) { useTools(t, startMetaQ(t, 1, nil)) })
	t.Run("apache", func(t *testing.T) {
		longOnly(t)
		useTools(t, startKafka(t))
	})
}

func useTools(t *testing.T, server *server) {
	c := newJava.start(t, server)
	for name, scenario := range map[string]func(*scene){
		"topics": topicTool, "configs": configTool, "records": recordTools, "groups": groupTool, "one-offset": deleteOneOffset,
		"log-dirs": logDirsTool, "placement": placementTools, "transactions": transactionsTool,
		consumerProtocol: consumerGroupTool,
	} {
		t.Run(name, func(t *testing.T) { scenario(newScene(t, server, newJava, c)) })
	}
}

// output runs a class of Kafka's tools, and returns what it prints with single spaces. NAME stands for the topic's name, also in the output.
func (s *scene) output(class, args, input string) string {
	s.Helper()
	line := strings.Fields("--bootstrap-server " + s.server.brokers + " " + strings.ReplaceAll(args, "NAME", s.topic))
	tool := *s
	tool.topic = class
	out := string(must(hex.DecodeString(tool.do("tool", nil, append([]string{hex.EncodeToString([]byte(input))}, line...)...))))
	return strings.ReplaceAll(strings.Join(strings.Fields(out), " "), s.topic, "NAME")
}

// tool is output without a failure, which some tools only print.
func (s *scene) tool(class, args, input string) string {
	s.Helper()
	out := s.output(class, args, input)
	require.NotRegexp(s, "Error|Exception", out)
	return out
}

// shows repeats a tool until its output matches, because Kafka's metadata follows a change with a delay.
func (s *scene) shows(class, args, pattern string) {
	s.Helper()
	eventually(s.T, func(context.Context) error {
		if out := s.tool(class, args, ""); !regexp.MustCompile(pattern).MatchString(out) {
			return fmt.Errorf("%s %s prints %q, not %q", class, args, out, pattern)
		}
		return nil
	})
}

func topicTool(s *scene) {
	const topics = "TopicCommand"
	require.Contains(s, s.tool(topics, "--create --topic NAME --partitions 3 --replication-factor 1 --config retention.ms=3600000", ""), "Created topic NAME.")
	s.shows(topics, "--list", "NAME")
	s.shows(topics, "--describe --topic NAME", `PartitionCount: 3 ReplicationFactor: 1 Configs: \S*retention.ms=3600000.* Partition: 2 Leader: \d+ Replicas: \d+ Isr: \d+`)
	s.tool(topics, "--alter --topic NAME --partitions 5", "")
	s.shows(topics, "--describe --topic NAME", `PartitionCount: 5 .* Partition: 4 Leader: \d+`)
	s.shows(topics, "--describe --under-replicated-partitions", "^$")
	s.tool(topics, "--delete --topic NAME", "")
	s.shows(topics, "--list --topic NAME", "^$")
}

func configTool(s *scene) {
	const configs, topic = "ConfigCommand", "--entity-type topics --entity-name NAME "
	s.prepare(2)
	require.Contains(s, s.tool(configs, topic+"--alter --add-config retention.ms=7200000,retention.bytes=1000000000", ""), "Completed updating")
	s.shows(configs, topic+"--describe", "retention.bytes=1000000000 .* retention.ms=7200000 ")
	s.tool(configs, topic+"--alter --delete-config retention.bytes", "")
	s.shows(configs, topic+"--describe", `are: retention.ms=7200000 \S+ \S+$`)
	s.shows(configs, topic+"--describe --all", "cleanup.policy=delete ")
	s.shows(configs, "--entity-type brokers --describe --all", `All configs for broker \d+ are: \S+=`)
}

func recordTools(s *scene) {
	const offsets, console = "GetOffsetShell", "consumer.ConsoleConsumer"
	s.prepare(1)
	s.tool("ConsoleProducer", "--topic NAME --reader-property parse.key=true", "a\tone\nb\ttwo\nc\tthree\n")
	require.Equal(s, "a one b two c three", s.tool(console, "--topic NAME --from-beginning --max-messages 3 --formatter-property print.key=true", ""))
	s.shows(offsets, "--topic NAME", "^NAME:0:3$")
	file := writeFile(s.T, fmt.Sprintf(`{"version":1,"partitions":[{"topic":%q,"partition":0,"offset":2}]}`, s.topic))
	require.Contains(s, s.tool("DeleteRecordsCommand", "--offset-json-file "+file, ""), "low_watermark: 2")
	s.shows(offsets, "--topic NAME --time earliest", "^NAME:0:2$")
	require.Equal(s, "three", s.tool(console, "--topic NAME --partition 0 --offset earliest --max-messages 1", ""))
	s.shows(offsets, "--topic NAME --time 1000", "^NAME:0:2$")
}

func logDirsTool(s *scene) {
	s.prepare(1)
	s.tool("ConsoleProducer", "--topic NAME", strings.Repeat("x", 5000)+"\n")
	s.shows("LogDirsCommand", "--describe --topic-list NAME", `"partition":"NAME-0","size":5\d{3},"offsetLag":0`)
}

func placementTools(s *scene) {
	const election = "LeaderElectionCommand"
	s.prepare(1)
	s.shows("reassign.ReassignPartitionsCommand", "--list", "^No partition reassignments found.$")
	s.shows(election, "--election-type preferred --topic NAME --partition 0", "^Valid replica already elected for partitions NAME-0$")
	s.shows(election, "--election-type unclean --all-topic-partitions", "^$")
}

func transactionsTool(s *scene) {
	const transactions = "TransactionsCommand"
	s.prepare(1)
	c := must(kgo.NewClient(kgo.SeedBrokers(s.server.brokers), kgo.TransactionalID(s.topic)))
	defer c.Close()
	require.NoError(s, c.BeginTransaction())
	require.NoError(s, c.ProduceSync(s.Context(), &kgo.Record{Topic: s.topic, Value: []byte("open")}).FirstErr())
	s.shows(transactions, "list", `^TransactionalId Coordinator ProducerId TransactionState NAME \d+ \d+ Ongoing$`)
	s.shows(transactions, "describe --transactional-id NAME", `NAME \d+ 0 Ongoing 40000 \d+ \d+ NAME-0$`)
	s.shows(transactions, "describe-producers --topic NAME --partition 0", `CurrentTransactionStartOffset \d+ 0 -1 0 \d+ 0$`)
	s.shows(transactions, "find-hanging --topic NAME --max-transaction-timeout 0", `Duration\(min\)$`)
	s.tool(transactions, "forceTerminateTransaction --transactionalId NAME", "")
	require.Error(s, c.EndTransaction(s.Context(), kgo.TryCommit))
	s.shows(transactions, "describe-producers --topic NAME --partition 0", `None$`)
}

// TestToolsWithKeys shows MetaQ's rules, keys and limits with Kafka's tools.
func TestToolsWithKeys(t *testing.T) {
	const name, password = "admin", "the-secret-of-the-admin"
	env := []string{fmt.Sprintf(`METAQ_INITIAL_USER={"username":%q,"password":%q}`, name, password)}
	server := startMetaQ(t, 1, env, "--require-authentication")
	api := &apiclient.Client{Address: server.nodes[0].Ready.Addresses["nameserver"], AccessKey: name, SecretKey: password}
	rules := []map[string]any{{"resource": "Topic:shop.*", "actions": []string{"Pub"}}}
	eventually(t, func(ctx context.Context) error {
		return api.Do(ctx, http.MethodPost, "/services", map[string]any{"name": "shop", "secret": password, "rules": rules}, nil)
	})
	require.NoError(t, api.Do(t.Context(), http.MethodPatch, "/limits/user/shop", map[string]any{"bytes": 1000}, nil))
	asAdmin := " --command-config " + writeFile(t, fmt.Sprintf("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"+
		"sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password=%q;", name, password))

	s := newScene(t, server, newJava, newJava.start(t, server))
	s.shows("AclCommand", "--list"+asAdmin,
		`resourceType=TOPIC, name=shop\., patternType=PREFIXED.*principal=User:shop, host=\*, operation=WRITE, permissionType=ALLOW`)
	users := s.tool("ConfigCommand", "--describe --entity-type users"+asAdmin, "")
	require.Regexp(t, `Quota configs for user-principal 'shop' are .*producer_byte_rate=1000`, users)
	require.Regexp(t, `SCRAM credential configs for user-principal 'shop' are .*SCRAM-SHA-512=iterations=4096`, users)
}

const groups = "consumer.group.ConsumerGroupCommand"

func groupTool(s *scene) {
	const reset = "--group NAME --topic NAME --reset-offsets --execute "
	s.prepare(2)
	member := s.consume("group.id="+s.topic, "client.id=reader")
	s.feed(member)
	s.shows(groups, "--list", "NAME")
	s.shows(groups, "--list --state", "NAME Stable")
	s.shows(groups, "--group NAME --describe", `NAME NAME 1 50 50 0 reader-\S+ /127\S+ reader`)
	s.shows(groups, "--group NAME --describe --members --verbose", `reader 2 .*NAME:0,1`)
	s.shows(groups, "--group NAME --describe --state", `range Stable 1$`)
	member.close()
	s.shows(groups, "--group NAME --describe --state", `Empty 0$`)
	for _, step := range [][2]string{{"--to-earliest", "0 50 50"}, {"--to-offset 20", "20 50 30"}, {"--shift-by -5", "15 50 35"}, {"--to-latest", "50 50 0"}} {
		s.tool(groups, reset+step[0], "")
		s.shows(groups, "--group NAME --describe", "NAME NAME 1 "+step[1]+" ")
	}
	require.Contains(s, s.tool(groups, "--group NAME --delete-offsets --topic NAME", ""), "NAME 1 Successful")
	require.NotContains(s, s.tool(groups, "--group NAME --describe", ""), "NAME NAME")
	require.Contains(s, s.tool(groups, reset+"--to-datetime 2020-01-01T00:00:00.000", ""), "NAME NAME 1 0")
	require.Contains(s, s.tool(groups, "--group NAME --delete", ""), "was successful")
	require.NotContains(s, s.tool(groups, "--list", ""), "NAME")
}

func consumerGroupTool(s *scene) {
	s.prepare(2)
	member := s.consume("group.id="+s.topic, "client.id=reader", "group.protocol=consumer")
	s.feed(member)
	s.shows(groups, "--list --type consumer --state", "NAME Consumer Stable")
	s.shows(groups, "--group NAME --describe", `NAME NAME 1 50 50 0 \S+ /127\S+ reader`)
	s.shows(groups, "--group NAME --describe --members --verbose", `reader 2 2 NAME:0,1 2 NAME:0,1`)
	s.shows(groups, "--group NAME --describe --state", `uniform Stable 1$`)
	member.close()
	s.shows(groups, "--list --type consumer --state", "NAME Consumer Empty")
	s.tool(groups, "--group NAME --topic NAME --reset-offsets --execute --to-offset 20", "")
	s.shows(groups, "--group NAME --describe", "NAME NAME 1 20 50 30 ")
	require.Contains(s, s.tool(groups, "--group NAME --delete", ""), "was successful")
}

func deleteOneOffset(s *scene) {
	s.prepare(2)
	member := s.consume("group.id=" + s.topic)
	s.feed(member)
	member.close()
	require.Contains(s, s.output(groups, "--group NAME --delete-offsets --topic NAME:0", ""), "NAME 0 Successful")
	s.shows(groups, "--group NAME --describe", "CLIENT-ID NAME NAME 1 50 50 0 - - -$")
}
