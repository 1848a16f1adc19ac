package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/metaqtest"
)

// A wish is one change as a command and as an API request. @ stands for "cli" in the one and for "api" in the other.
type wish struct {
	command, request string
	code             int    // the command's exit code; the request is refused unless it is exitDone
	state            string // a part of what [live.state] then returns
}

var catalogWishes = []wish{
	{"topic create T@", `POST /topics {"name":"T@"}`, exitDone, "broker-a:3/3 broker-b:3/3 broker-c:3/3"},
	{"topic create T@", `POST /topics {"name":"T@"}`, exitFailed, ""},
	{"topic update T@ --read-queues 4", `PATCH /topics/T@ {"read_queues":4}`, exitDone, "broker-c:4/3"},
	{"topic update T@ --write-queues 4", `PATCH /topics/T@ {"write_queues":4}`, exitDone, "broker-c:4/4"},
	{"topic update T@ --write-queues 5", `PATCH /topics/T@ {"write_queues":5}`, exitUsage, "broker-c:4/4"},
	{"topic update T@ --write-queues 0 --broker broker-b", `PATCH /topics/T@ {"write_queues":0,"shard":"broker-b"}`, exitDone, "broker-b:4/0 broker-c:4/4"},
	{"topic update T@ --perm r --attribute retention.time=24h", `PATCH /topics/T@ {"writable":false,"attributes":{"retention.time":"24h"}}`, exitDone, "retention.time"},
	{"topic update T@ --type priority", `PATCH /topics/T@ {"attributes":{"message.type":"PRIORITY"}}`, exitDone, "PRIORITY"},
	{"topic update T@ --type odd", `PATCH /topics/T@ {"attributes":{"message.type":"odd"}}`, exitUsage, "PRIORITY"},
	{"topic update T@ --attribute colour=red", `PATCH /topics/T@ {"attributes":{"colour":"red"}}`, exitFailed, ""},
	{"topic delete T@ --broker broker-c --yes", "DELETE /topics/T@?shard=broker-c", exitDone, "broker-b:4/0 {"},
	{"topic create T@ --broker broker-c", `POST /topics {"name":"T@","shard":"broker-c"}`, exitDone, "broker-c:3/3"},
	{"topic create T@ --broker broker-x", `POST /topics {"name":"T@","shard":"broker-x"}`, exitFailed, ""},
	{"topic delete T@ --yes", "DELETE /topics/T@", exitDone, "topic-not-found"},
	{"topic delete T@ --yes", "DELETE /topics/T@", exitFailed, ""},
	{"topic update T@ --queues 2", `PATCH /topics/T@ {"queues":2}`, exitFailed, ""},
	{"group update G@ --orderly", `PATCH /groups/G@ {"orderly":true}`, exitFailed, "group-not-found"},
	{"group create G@ --retry-max -1", `POST /groups {"name":"G@","retry_max":-1}`, exitDone, `"retry_max":-1`},
	{"group create G@", `POST /groups {"name":"G@"}`, exitFailed, ""},
	{"group update G@ --consume=false --attribute a=b --broker broker-c", `PATCH /groups/G@ {"consume":false,"attributes":{"a":"b"}}`, exitDone, `"a":"b"`},
	{"group delete G@ --topics --yes", "DELETE /groups/G@?topics=true", exitDone, "group-not-found"},
	{"topic delete %RETRY%G@ --yes", "DELETE /topics/%25RETRY%25G@", exitFailed, ""},
	{"topic create T@ --queues 1", `POST /topics {"name":"T@","queues":1}`, exitDone, "broker-c:1/1"},
	{"topic update T@ --queues 2 --broker broker-b", `PATCH /topics/T@ {"queues":2,"shard":"broker-b"}`, exitDone, "broker-a:1/1 broker-b:2/2"},
}

// offsetWishes begin with three messages in each of the four queues.
var offsetWishes = []wish{
	{"offset skip -g G@ -t T@ --create-group --dry-run", `POST /groups/G@/reset {"topic":"T@","to":"latest","create_group":true,"dry_run":true}`, exitDone, "group-not-found"},
	{"offset skip -g G@ -t T@ --create-group --yes", `POST /groups/G@/reset {"topic":"T@","to":"latest","create_group":true}`, exitDone, "[3 3 3 3]"},
	{"offset reset -g G@ -t T@ --to 1 --yes", `POST /groups/G@/reset {"topic":"T@","to":"1"}`, exitDone, "[1 1 1 1]"},
	{"offset reset -g G@ -t T@ --to 2 --queue 1 --yes", `POST /groups/G@/reset {"topic":"T@","to":"2","queue":1}`, exitDone, "[1 1 2 1]"},
	{"offset reset -g G@ -t T@ --to 1h --broker broker-c --yes", `POST /groups/G@/reset {"topic":"T@","to":"1h","shard":"broker-c"}`, exitDone, "[1 1 2 0]"},
	{"offset reset -g G@ -t T@ --to 4 --yes", `POST /groups/G@/reset {"topic":"T@","to":"4"}`, exitFailed, "[1 1 2 0]"},
	{"offset reset -g G@ -t T@ --to 0 --queue 2 --yes", `POST /groups/G@/reset {"topic":"T@","to":"0","queue":2}`, exitFailed, "[1 1 2 0]"},
	{"offset clone -g H@ --from G@ -t T@ --yes", `POST /groups/H@/reset {"topic":"T@","like_group":"G@","create_group":true}`, exitDone, ""},
	{"offset delete -g G@ -t .. --yes", "DELETE /groups/G@/offsets/%2E%2E", exitFailed, "[1 1 2 0]"},
	{"offset delete -g G@ -t T@ --yes", "DELETE /groups/G@/offsets/T@", exitDone, "[-1 -1 -1 -1]"},
	{"offset delete -g G@ -t T@ --yes", "DELETE /groups/G@/offsets/T@", exitFailed, ""},
	{"group delete H@ --keep-offsets --yes", "DELETE /groups/H@?keep_offsets=true", exitDone, ""},
	{"offset clone -g G@ --from H@ -t T@ --yes", `POST /groups/G@/reset {"topic":"T@","like_group":"H@"}`, exitDone, "[1 1 2 0]"},
	{"offset clone -g G@ --from nobody -t T@ --yes", `POST /groups/G@/reset {"topic":"T@","like_group":"nobody"}`, exitFailed, ""},
}

// request makes one of the HTTP API, written as "METHOD PATH BODY".
func (l *live) request(line string, out any) error {
	words := append(strings.SplitN(line, " ", 3), "")
	var body any
	if words[2] != "" {
		body = json.RawMessage(words[2])
	}
	return (&apiclient.Client{Address: l.server}).Do(l.t.Context(), words[0], words[1], body, out)
}

// state describes the topic, the group and the offsets that one side has changed.
func (l *live) state(side string) string {
	var (
		topic   manage.Topic
		group   manage.Group
		page    manage.Page[manage.Progress]
		text    strings.Builder
		offsets []int64
	)
	fmt.Fprintln(&text, cli.ProblemCode(l.request("GET /topics/T"+side, &topic)), cli.ProblemCode(l.request("GET /groups/G"+side, &group)),
		cli.ProblemCode(l.request("GET /groups/G"+side+"/offsets/T"+side, &page)))
	for _, shard := range topic.Shards {
		fmt.Fprintf(&text, "%s:%d/%d ", shard, topic.ConfigOn(shard).ReadQueues, topic.ConfigOn(shard).WriteQueues)
	}
	for _, config := range []any{topic.Config, topic.ShardConfigs, group.Config} {
		require.NoError(l.t, json.NewEncoder(&text).Encode(config))
	}
	for _, q := range page.Items {
		offsets = append(offsets, q.Offset)
	}
	return fmt.Sprint(text.String(), offsets)
}

func (l *live) compare(wishes []wish) {
	for _, w := range wishes {
		l.says(w.code, "", strings.ReplaceAll(w.command, "@", "cli"))
		err := l.request(strings.ReplaceAll(w.request, "@", "api"), nil)
		require.Equal(l.t, w.code == exitDone, err == nil, "%s: %v", w.request, err)
		state := l.state("cli")
		require.Equal(l.t, l.state("api"), state, w.command)
		require.Contains(l.t, state, w.state, w.command)
	}
}

func TestCommandsAndTheAPIGiveTheSameResults(t *testing.T) {
	c := metaqtest.StartCluster(t, metaqtest.Setting("shards", "3"), metaqtest.Setting("default-topic-queues", "3"))
	testcluster.WaitPreferredLeaders(t, c.Addr(), 3)
	l := &live{t: t, server: c.Nodes()[0].Addr()}
	if c.Leader("") == c.Nodes()[0] {
		l.server = c.Nodes()[1].Addr()
	}
	l.compare(catalogWishes)
	for _, side := range []string{"cli", "api"} {
		for _, queue := range slices.Repeat([]string{"a&queue=0", "b&queue=0", "b&queue=1", "c&queue=0"}, 3) {
			require.NoError(t, l.request("POST /topics/T"+side+"/messages?shard=broker-"+queue+" 1", nil))
		}
	}
	l.compare(offsetWishes)
	l.comparePops()

	l.ok("cluster config max-topics=777")
	var settings manage.Page[manage.Setting]
	require.NoError(t, l.request("GET /settings", &settings))
	require.True(t, slices.ContainsFunc(settings.Items, func(s manage.Setting) bool { return s.Value == "777" }))

	l.server = c.Addr()
	c.Leader("").Kill()
	l.says(exitDone, "created", "topic create Tlate")
	require.Contains(t, l.ok("topic show Tlate -o json"), `"read_queues": 3`, "the command has waited for the next leader")
}

// comparePops pops two of a queue's three messages and acknowledges the second.
func (l *live) comparePops() {
	t := l.t
	var got manage.Page[messaging.Delivery]
	require.NoError(t, l.request("POST /topics/Tcli/receive?group=Gcli&shard=broker-c&max=2&invisible=1h", &got))
	require.Len(t, got.Items, 2)
	require.NoError(t, l.request(fmt.Sprintf(`POST /topics/Tcli/ack?group=Gcli {"receipts":[%q]}`, got.Items[1].Receipt), nil))
	for i, want := range []string{"pulled", "consumed"} {
		var byCommand []admin.Track
		var byAPI manage.Page[browse.Consumption]
		l.json("message track "+got.Items[i].OffsetID, &byCommand)
		require.NoError(t, l.request(fmt.Sprintf("GET /messages/broker-c/%d/groups", got.Items[i].Position), &byAPI))
		require.Equal(t, admin.Track{Group: "Gcli", State: admin.TrackState(want), Committed: 2, Pulled: 2}, byCommand[0])
		require.Equal(t, want, byAPI.Items[0].State)
	}

	var group manage.Group
	var progress []admin.QueueProgress
	require.NoError(t, l.request("GET /groups/Gcli", &group))
	l.json("group progress Gcli", &progress)
	var byCommand, byAPI []string
	for _, q := range progress {
		byCommand = append(byCommand, fmt.Sprintln(q.Topic, q.Broker, q.ID, q.Committed, q.Lag, q.InFlight))
	}
	for _, q := range group.Queues {
		byAPI = append(byAPI, fmt.Sprintln(q.Topic, q.Shard, q.Queue, max(q.Offset, 0), q.Lag, q.InFlight))
	}
	require.ElementsMatch(t, byAPI, byCommand)
	require.Contains(t, byAPI, "Tcli broker-c 0 2 2 1\n")
	require.Regexp(t, `broker-c +0 +0 +2 +3 +2\n`, l.ok("offset show -g Gcli -t Tcli"))
}

func TestTheClassicProtocolCarriesNoOtherRoutes(t *testing.T) {
	api := apiclient.Client{Address: startLive(t).server, Classic: true}
	require.NoError(t, api.Do(t.Context(), http.MethodGet, "/topics", nil, nil))
	for _, route := range []string{"POST /access/init", "POST /users", "POST /tokens", "GET /audit", "PUT /environment", "GET /shards/events", "GET /nothing"} {
		method, path, _ := strings.Cut(route, " ")
		require.ErrorContains(t, api.Do(t.Context(), method, path, struct{}{}, nil), "is not served by the classic protocol", route)
	}
}
