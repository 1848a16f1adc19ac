package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var recommended = regexp.MustCompile("`metaq ([^`]+)`")

func TestAGuessGetsTheRightForm(t *testing.T) {
	for line, want := range map[string]string{
		"send":                               "message send --topic TOPIC",
		"publish orders hello":               "message send --topic orders --body hello",
		"message send orders hello":          "message send --topic orders --body hello",
		"mesage send -t x":                   "message send --topic x",
		"status":                             "cluster status",
		"server status":                      "cluster status",
		"cluster nodes":                      "cluster status",
		"group seek a --to end":              "offset reset --group a --to latest --topic TOPIC",
		"pause group a":                      "breaker open a",
		"backup ./backup1":                   "backup create --to ./backup1",
		"topic set a retention.ms=1000":      "topic update a --attribute retention.time=1000ms",
		"resetOffsetByTime -g a -t b -s now": "offset reset --group a --topic b --to latest",
		"message scheduled --topic a":        "timer list --topic a",
		"topic limit a --rate 9":             "limit set topic a --messages 9",
		"grep x a":                           "message get --topic TOPIC --contains TEXT",
		"client list":                        "group members GROUP",
		"topic produce a -H k=v":             "message send --topic a --property k=v",
		"sendMessage -t a -c paid":           "message send --topic a --tag paid",
		"message send a b --in 30s":          "message send --topic a --body b --delay 30s",
		"topic offsets a":                    "topic stats a",
		"quotas describe":                    "limit list",
		"config get retention":               "cluster config",
		"consumer pause a":                   "breaker open a",
		"topic add-partitions a":             "topic resize a",
		"ping":                               "cluster status",
		"quota set --topic a --rate 9":       "limit set topic a --messages 9",
		"start":                              "server",
		"node list":                          "cluster status",
		"config set retention-time 1d":       "cluster config retention-time=1d",
		"alarm ack 7":                        "alarm take 7",
		"offset set -g a -t b 5":             "offset reset --to 5 --group a --topic b",
		"stop":                               "server",
		"config":                             "cluster config",
		"dlq":                                "dead-letter list",
		"dlq retry billing":                  "dead-letter resend --group billing --from PLACE",
		"topics":                             "topic list",
		"topic lsit":                         "topic list",
		"topic describe orders":              "topic show orders",
		"topic list orders":                  "topic show orders",
		"topic show --topic a|b":             "topic show 'a|b'",
		"topic truncate orders":              "topic purge TOPIC",
		"group lag":                          "group progress GROUP",
		"group pause billing":                "breaker open billing",
		"help retention":                     "help retention-time",
		"help enableAcl":                     "help require-authentication",
		"help send":                          "help message send",
		"tail -f orders":                     "message tail --topic orders",
		"get topics":                         "topic list",
		"list_queues":                        "queue list",
		"queue create a":                     "topic create a",
		"add_user bob password":              "access user add bob",
		"login -u bob -p secret":             "login",
		"consumerProgress -g billing":        "group progress billing",
		"queryMsgByKey -t orders -k 7":       "message get --topic orders --key 7",
		"-C -t orders":                       "message tail --topic orders",

		"topic create a --partitions 3":                 "topic create a --queues 3",
		"topic create a --retention 7d":                 "topic create a --attribute retention.time=7d",
		"topic create a -n mq:9876":                     "topic create a --server mq:9876",
		"message get -t a -n 5":                         "message get --topic a --count 5",
		"message send -t a --header k:v":                "message send --topic a --property k=v",
		"message tail -t a --from-beginning":            "message tail --topic a --from earliest",
		"--json topic list":                             "topic list --output json",
		"topic list --bootstrap-server mq:9092":         "topic list --server mq:9876",
		"server --port 9000":                            "server --nameserver-port 9000",
		"server --cluster-secrt=abc":                    "server --set cluster-secret=VALUE",
		"server --set cluster-secret=abc --port 1":      "server --set cluster-secret=VALUE --nameserver-port 1",
		"kafka-topics.sh --create --topic a":            "topic create a",
		"kafka-consumer-groups --reset-offsets -g a":    "offset reset --group a --topic TOPIC --to PLACE",
		"topic delete a --force":                        "topic delete a --yes",
		"offset skip -g a -t b --only-some 1 --yes":     "offset skip --group a --topic b",
		"group --reset-offsets -g a -t b --to-earliest": "offset reset --group a --topic b --to earliest",
	} {
		code, stdout, stderr := metaq(strings.Fields(line)...)
		require.Equal(t, []any{exitUsage, ""}, []any{code, stdout}, line)
		forms := recommended.FindAllStringSubmatch(stderr, -1)
		require.NotEmpty(t, forms, "%s: %s", line, stderr)
		require.Equal(t, want, forms[0][1], "%s: %s", line, stderr)
		for _, form := range forms {
			requireParses(t, line, commandLines("metaq " + form[1])[0])
		}
	}
}

func TestAGuessIsBlamedForTheRightWord(t *testing.T) {
	for line, want := range map[string]string{
		"mesage send -t x":                      `there is no command "mesage"`,
		"topic describe a b":                    "an argument is left out",
		"frobnicate":                            "metaq has the commands access, alarm, ",
		"message consume -t a --from-beginning": "a new group begins with the oldest message",
		"topic create a --replication-factor 3": "a cluster keeps three replicas",
		"backup list --to x":                    "--to is a flag of `metaq backup create`",
		"topic list --frobnicate":               "its flags are --all --output",
		"message get -t a --sql x>1 --tag paid": "in a condition the tag is TAGS",
	} {
		code, _, stderr := metaq(strings.Fields(line)...)
		require.Equal(t, exitUsage, code, line)
		require.Contains(t, stderr, want, line)
	}
	require.Equal(t, succeeds(t, "", "version"), succeeds(t, "", "-v"))
	require.Contains(t, succeeds(t, "", "--help"), "Kafka's clients")
}
