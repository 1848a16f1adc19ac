package cluster_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/xatest"
	"github.com/metaqio/metaq/internal/tools/localcluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// TestFoldersOfLaterFormatsOpenWhole looks at all that testdata/README.md lists for the formats.
func TestFoldersOfLaterFormatsOpenWhole(t *testing.T) {
	t.Parallel()
	first := firstContents(t)
	for format := 2; format <= daemon.FormatVersion; format++ {
		if (format == 18 || format == 19) && !long {
			continue // the folders of the releases 29aaa797 and 42bd52d9 have the same contents
		}
		n := requireWhole(t, fmt.Sprint("format", format), format, first)[0]
		if format >= 20 {
			n.requireWaiting("--token-file", n.path("session"))
		}
	}
}

// firstContents is those of the folder of format 1, from which all others were made.
func firstContents(t *testing.T) map[string]any {
	n := newNode(t)
	unpack(t, "../../internal/server/testdata/34f9de6/stopped.tar.zst", n.path("data"))
	n.start()
	return n.contents()
}

// requireWhole starts nodes on the folders with a name, and looks at their contents with each node as the leader.
func requireWhole(t *testing.T, name string, format int, first map[string]any) group {
	g := unpackFolders(t, name, format)
	if len(g) == 1 {
		g[0].start()
		g[0].awaitReady()
	} else {
		g.start()
	}
	g.requireContents(name, format, first)
	return g
}

// requireContents looks at running nodes, whose data come from the folders or the backup with a name.
func (g group) requireContents(name string, format int, first map[string]any) {
	t := g[0].t
	if format >= 13 {
		g[0].releaseCopy(name)
	}
	for _, n := range g {
		if len(g) > 1 {
			n.lead()
		}
		n.awaitLock("owner", "other")
		require.Equal(t, first, n.contents(), name)
		if format >= 3 {
			n.awaitAnswer("54321", "cluster", "config")
			a := n.call(protocol.ReqQueryTopicsByConsumer, nil, "group", "last")
			require.NotContains(t, string(a.Body), "orders")
		}
		if format >= 5 {
			n.requireRecords(name, format)
		}
	}
}

// loginTo signs in with the password of the folders with a name.
func (n *node) loginTo(name string) {
	password, err := os.ReadFile("testdata/" + name + ".password")
	require.NoError(n.t, err)
	n.login(string(password))
}

// releaseCopy looks at what a restored cluster holds, and releases it.
func (n *node) releaseCopy(name string) {
	n.loginTo(name)
	n.awaitAnswer("the import of sealed is held", "cluster", "status")
	n.awaitAnswer(`"id": "`, "topic", "show", "spread", "--output=json", "--token-file", n.path("session"))
	n.runOwn("", "backup", "release", "--yes", "--token-file", n.path("session"))
}

// requireRecords looks at the further shards, and signs in to see the records.
func (n *node) requireRecords(name string, format int) {
	t := n.t
	require.Equal(t, onEachShard("spread", "spread"), n.read("spread"))
	n.loginTo(name)
	for line, text := range map[string]string{
		"access user list":                "ada@example.com",
		"access token list":               "deploy",
		"environment show":                "archive",
		"application show topic invoices": "bookkeeping",
		"audit user":                      "ada",
	} {
		n.awaitAnswer(text, append(strings.Fields(line), "--token-file", n.path("session"))...)
	}
	if format >= 6 {
		require.Equal(t, []place{{queue{"broker-b", 0}, 0}}, slices.Collect(maps.Keys(n.read("partial"))))
		n.awaitAnswer("87601", "cluster", "config", "--broker=broker-c")
	}
	if format >= 7 {
		n.requireKeysAndRules()
	}
	if format >= 8 {
		n.requireMessageGroups()
	}
	if format >= 9 {
		n.requireImports(format)
	}
	if format >= 10 { // the nodes are started without a region, so it comes from the stored layout
		n.awaitAnswer(`"activeRegion": "east"`, "cluster", "status", "--output=json")
	}
	if format >= 11 {
		for _, text := range []string{`"xid": "1:aa:"`, `"spread"`, `"state": "rolled-back"`} {
			n.awaitAnswer(text, "txn", "branch", "list", "--output=json", "--token-file", n.path("session"))
		}
		require.ErrorContains(t, xatest.Prepare(t.Context(), n.address, nil, "1:cc:", "spread", "late"), "rolled back before")
	}
	if format >= 12 {
		for _, text := range []string{"100/h", "20/m", "90/m"} {
			n.awaitAnswer(text, "limit", "list", "--token-file", n.path("session"))
		}
		n.awaitAnswer(fmt.Sprintf("Topic:%0127d", 499), "access", "rule", "list", "many", "--token-file", n.path("session"))
	}
	if format >= 14 {
		n.requireKafka(queue{"broker-b", 0})
	}
	if format >= 15 {
		in := func(offset int64) place { return place{queue{"broker-a", 0}, offset} }
		require.Equal(t, map[place]string{in(0): "packed 0", in(1): "packed 1", in(2): "packed 2"}, n.read("packed"))
	}
	if format >= 16 {
		require.Regexp(t, `^[1-9]\d* objects? with [1-9]\d+ messages .*all whole`, n.must("archive", "verify", "archived", "--token-file", n.path("session")))
	}
	if format >= 18 {
		n.requireResizes()
	}
	if format >= 19 {
		in := func(offset int64) place { return place{queue{"broker-d", 0}, offset} }
		require.Equal(t, map[place]string{in(1): "stays", in(2): "new"}, n.read("thinned"))
		require.Contains(t, n.must("message", "get", "--topic", "thinned", "--output", "json"), `"`+strings.Repeat("t", 40_000)+`"`)
		require.Equal(t, map[place]string{{queue{"broker-b", 0}, 1}: "committed"}, n.read("transacted"), "the restore aborts the open transaction")
	}
	if format >= 20 {
		in := func(offset int64) place { return place{queue{"broker-d", 0}, offset} }
		require.Equal(t, map[place]string{in(1): "first", in(2): "second"}, n.read("awaited"))
		n.awaitAnswer("retention.queue.bytes=1000000", "topic", "show", "limited", "--token-file", n.path("session"))
	}
}

// requireResizes looks at the step of one topic, and at the barrier of the other: an ordered pop gets nothing of queue 3, because its group has not finished the old ones.
func (n *node) requireResizes() {
	n.awaitAnswer("step 1 of 2", "topic", "show", "resizing", "--token-file", n.path("session"))
	require.Equal(n.t, "after", n.read("resized")[place{queue{"broker-b", 3}, 0}])
	for group, order := range map[string]bool{"ordered": true, "unordered": false} {
		n.admin(func(ctx context.Context, a *admin.Client) error {
			route, err := a.Route(ctx, "resized")
			if err != nil {
				return err
			}
			got, err := callOnce(ctx, route.Brokers[0].Addr, protocol.ReqPopMessage, nil, "consumerGroup", fmt.Sprint(group, time.Now().UnixNano()), "topic", "resized",
				"queueId", 3, "maxMsgNums", 1, "invisibleTime", 60_000, "pollTime", 0, "bornTime", time.Now().UnixMilli(), "initMode", 0, "order", order)
			if err != nil {
				return err
			}
			want := map[bool]int32{false: protocol.RespSuccess, true: protocol.RespPollingTimeout}[order]
			return errorUnless(got.Code == want, fmt.Sprint("the ", group, " pop gets ", got.Code, " ", got.Remark))
		})
	}
}

// requireKafka repeats the stored batch, and looks for the stored member at the coordinator.
func (n *node) requireKafka(partition queue) {
	eventually(n.t, func() error { return n.produceNumbered(numberedBatch(1, 0), code.None) })
	require.Equal(n.t, map[place]string{{partition, 0}: "numbered"}, n.read(numberedTopic))
	eventually(n.t, func() error {
		ready, err := localcluster.ReadReady(n.server.ReadyFile())
		if err != nil {
			return err
		}
		c, err := kafkatest.Dial(ready.Addresses["kafka"])
		if err != nil {
			return err
		}
		defer c.Close()
		d, err := kafkatest.Do[*kmsg.DescribeGroupsResponse](c, &kmsg.DescribeGroupsRequest{Groups: []string{"kafka.app"}})
		if err != nil {
			return err
		}
		members := d.Groups[0].Members
		return errorUnless(len(members) == 1 && string(members[0].MemberAssignment) == "assigned", fmt.Sprintf("the group is %+v", d.Groups[0]))
	})
}

// requireImports looks at the shards copying and sealed, and for the one that was dropped.
func (n *node) requireImports(format int) {
	t := n.t
	session, err := os.ReadFile(n.path("session"))
	require.NoError(t, err)
	api := &apiclient.Client{Address: n.address, Token: strings.TrimSpace(string(session)), Timeout: limit}
	get := func(path string, out any) {
		eventually(t, func() error { return api.Do(t.Context(), http.MethodGet, path, nil, out) })
	}
	var imports manage.Page[importing.Import]
	get("/imports", &imports)
	var listed []string
	for _, i := range imports.Items {
		listed = append(listed, fmt.Sprint(i.Shard, " ", i.Phase, " ", i.Held, " ", i.Progress.Lag))
	}
	require.Equal(t, []string{"copying following [] 3", "sealed sweeping [imported] 0"}, listed)
	for shard, want := range map[string]importing.Queue{
		"copying": {Topic: "imported", Min: 1000, End: 1002},
		"sealed":  {Topic: "imported", Min: 1000, End: 1003, Cut: 1002, Swept: 1003},
	} {
		var contents importing.Contents
		get("/imports/"+shard+"/queues", &contents)
		require.Contains(t, contents.Queues, want)
		require.Equal(t, shard == "sealed", contents.Sealed)
		var found manage.Page[browse.Message]
		get("/topics/imported/messages?key=second&from=2023-11-14T00:00:00Z&until=2023-11-15T00:00:00Z&shard="+shard, &found)
		require.Len(t, found.Items, 1)
		require.Equal(t, [2]int64{1001, 1_700_000_000_000}, [2]int64{found.Items[0].Offset, found.Items[0].Stored.UnixMilli()})
	}
	in := func(offset int64) place { return place{queue{"sealed", 0}, offset} }
	require.Equal(t, map[place]string{in(1000): "first", in(1001): "second", in(1002): "late"}, n.read("imported"))
	require.Len(t, n.awaitLeaders(), map[bool]int{false: 5, true: 9}[format >= 18])
	require.NoDirExists(t, n.path("data/dropped"))
}

// requireMessageGroups looks at the group fifo. Its offsets are at the end, so its lag is the messages in message groups.
func (n *node) requireMessageGroups() {
	type progress struct{ Committed, Lag int }
	eventually(n.t, func() error {
		var got []progress
		out, err := n.ask("group", "progress", "fifo", "--output", "json", "--token-file", n.path("session"))
		if err == nil && (json.Unmarshal([]byte(out), &got) != nil || !slices.Equal(got, []progress{{2, 2}, {2, 2}, {2, 2}})) {
			err = fmt.Errorf("the progress is %s", out)
		}
		return err
	})
}

// requireKeysAndRules looks at the service shop. An import finds a user unchanged only if a stored key has the secret.
func (n *node) requireKeysAndRules() {
	acl := n.path("plain_acl.yml")
	require.NoError(n.t, os.WriteFile(acl, []byte("accounts: [{accessKey: shop, secretKey: the secret of format 7}]"), 0o600))
	for line, text := range map[string]string{
		"access import --dry-run " + acl:                       "user shop, unchanged",
		"access rule list shop":                                "127.0.0.0/8",
		"access why --user shop --action pub --topic spread":   "Allow Pub on Topic:spread",
		"access why --user shop --action pub --topic invoices": "topic/invoices of ada",
	} {
		n.awaitAnswer(text, append(strings.Fields(line), "--token-file", n.path("session"))...)
	}
}

// unpackFolders gives nodes with the folders that have a name.
func unpackFolders(t *testing.T, name string, format int) (g group) {
	prefix := "testdata/" + name + "-"
	archives, _ := filepath.Glob(prefix + "*.tar.zst")
	require.NotEmpty(t, archives, "a new data format needs a folder that its first commit has written")
	for _, archive := range archives {
		n := newNode(t)
		n.address = strings.TrimSuffix(strings.TrimPrefix(archive, prefix), ".tar.zst") + ":21911"
		if format >= 14 {
			n.withKafka()
		}
		switch {
		case format < 16:
		case len(g) == 0:
			n.useArchiveOf(t, name)
		default: // any leader may upload a further object
			n.server.Args = append(n.server.Args, "--set=archive="+g[0].path("archive"))
		}
		if format >= 19 {
			n.withAMQP()
		}
		unpack(t, archive, n.path("data"))
		compressed, _ := filepath.Glob(n.path("data/broker-a/log/*.zst"))
		require.Equal(t, format >= 17, len(compressed) > 0)
		stored, err := daemon.ReadNode(n.path("data"))
		require.NoError(t, err)
		require.Equal(t, format, stored.Format)
		g = append(g, n)
	}
	return g
}

func (n *node) useArchiveOf(t *testing.T, name string) {
	unpack(t, "testdata/"+name+".archive.tar.zst", n.path("archive"))
	n.server.Args = append(n.server.Args, "--set=archive="+n.path("archive"))
}

// awaitLock requires that one client holds the lock of the stored queue, and another one does not get it.
func (n *node) awaitLock(holder, other string) {
	for _, id := range []string{other, holder} {
		lock := protocol.LockBatchRequest{ClientId: id, ConsumerGroup: "billing", MqSet: []protocol.MessageQueue{{BrokerName: "broker-a", Topic: "orders"}}}
		a := n.call(protocol.ReqLockBatchMq, protocol.AppendJSON(nil, &lock))
		require.Equal(n.t, id == holder, bytes.Contains(a.Body, []byte("orders")), id)
	}
}

// call repeats a request until it succeeds.
func (n *node) call(code int32, body []byte, fields ...any) (a *protocol.Command) {
	eventually(n.t, func() (err error) {
		if a, err = callOnce(n.t.Context(), n.address, code, body, fields...); err == nil && a.Code != protocol.RespSuccess {
			return errors.New(a.Remark)
		}
		return err
	})
	return a
}

// callOnce sends a request with these names and values in its header, over a connection of its own.
func callOnce(ctx context.Context, address string, code int32, body []byte, fields ...any) (*protocol.Command, error) {
	c, err := remoting.Dial(ctx, address, remoting.ClientOptions{Timeout: limit / 4})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	request := &protocol.Command{Code: code, Version: protocol.ServerVersion, Body: body}
	for field := range slices.Chunk(fields, 2) {
		request.Ext.Set(field[0].(string), fmt.Sprint(field[1]))
	}
	return c.Call(ctx, request)
}
