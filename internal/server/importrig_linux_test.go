package server_test

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/imports"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// importRig does what an importer does to one shard, through one node. All of its requests may be repeated, so it outlasts elections.
type importRig struct {
	t     *testing.T
	via   *member
	names *member // the source's name server
	shard string
}

// sourceTime is when the source has stored the message at offset 0 of each queue. The others have followed one a second.
var sourceTime = time.Now().Add(-30 * time.Hour).Truncate(time.Second).UTC()

func newImportRig(t *testing.T, via *member, shard string) importRig {
	names := newMember(t)
	names.change = func(o *server.Options) { o.Settings.Shard, o.Settings.Cluster = "names", "Names" }
	startMembers(t, names)
	return importRig{t, via, names, shard}
}

func (r importRig) of(shard string) importRig {
	r.shard = shard
	return r
}

// try makes a request, in whose path ~ stands for the import.
func (r importRig) try(line string, in, out any) error {
	return apiUser{t: r.t}.try(r.via, strings.Replace(line, "~", "/imports/"+r.shard, 1), in, out)
}

func (r importRig) do(line string, in, out any) {
	r.t.Helper()
	until(r.t, func() error { return r.try(line, in, out) })
}

func (r importRig) refused(text, line string, in any) {
	r.t.Helper()
	until(r.t, func() error {
		err := r.try(line, in, nil)
		require.Error(r.t, err, line)
		return unless(strings.Contains(err.Error(), text), err)
	})
}

func (r importRig) source() importing.Source {
	return importing.Source{Shard: r.shard, Nameservers: []string{r.names.addr}, Cluster: "Old", Address: r.names.addr}
}

func (r importRig) begin() (i importing.Import) {
	r.t.Helper()
	r.do("POST /imports", r.source(), &i)
	return i
}

// end abandons or finishes the import.
func (r importRig) end(verb string) {
	r.t.Helper()
	until(r.t, func() error {
		if err := r.try("POST ~/"+verb, nil, nil); err != nil && !strings.Contains(err.Error(), "no broker is being imported") {
			return err
		}
		return nil
	})
}

// define gives the shard a topic with two queues, and makes the group G.
func (r importRig) define(topic string, attributes map[string]string) {
	r.t.Helper()
	shards := map[string]definitions.TopicSettings{r.shard: {Queues: new(int32(2)), Attributes: attributes}}
	r.do("POST /definitions", definitions.Set{Topics: []definitions.Topic{{Name: topic, Shards: shards}}, Groups: []definitions.Group{{Name: "G"}}}, nil)
}

func (r importRig) skip(topic string, to int64) {
	r.t.Helper()
	r.do("POST ~/skip", map[string]any{"queues": []importing.Place{{Topic: topic, Offset: to}}}, nil)
}

// open takes the import to the phase in which the shard serves.
func (r importRig) open(held ...string) {
	r.t.Helper()
	r.do("PATCH ~", imports.ImportChange{Phase: importing.Switching}, nil)
	r.do("PATCH ~", imports.ImportChange{Phase: importing.Sweeping, Held: new(append([]string{}, held...))}, nil)
}

func (r importRig) adopt(records ...*message.Record) {
	r.t.Helper()
	r.do("POST ~/adopt", encoded(records...), nil)
}

func (r importRig) differences(records ...*message.Record) (found []string) {
	r.t.Helper()
	var page manage.Page[importing.Difference]
	r.do("POST ~/compare", encoded(records...), &page)
	for _, d := range page.Items {
		found = append(found, fmt.Sprint(d.Offset, ": ", d.What))
	}
	return found
}

// messages lists those of a topic in the shard, by offset.
func (r importRig) messages(topic, query string) []browse.Message {
	r.t.Helper()
	var page manage.Page[browse.Message]
	until(r.t, func() error {
		page = manage.Page[browse.Message]{}
		err := r.try("GET /topics/"+topic+"/messages?shard="+r.shard+"&"+cmp.Or(query, "from=earliest"), nil, &page)
		return cmp.Or(err, unless(len(page.Missing) == 0, page.Missing))
	})
	slices.SortFunc(page.Items, func(a, b browse.Message) int { return cmp.Compare(a.Offset, b.Offset) })
	return page.Items
}

// await waits until a topic has exactly these messages, each as "offset body".
func (r importRig) await(topic string, want ...string) {
	r.t.Helper()
	until(r.t, func() error {
		var got []string
		for _, m := range r.messages(topic, "") {
			got = append(got, fmt.Sprint(m.Offset, " ", m.Body))
		}
		return unless(slices.Equal(want, got), got)
	})
}

func (r importRig) count(path string) int {
	r.t.Helper()
	var page manage.Page[struct{}]
	r.do("GET "+path, nil, &page)
	return len(page.Items)
}

// requireNoSends checks that the shard refuses a topic's messages.
func (r importRig) requireNoSends(topic string) {
	r.t.Helper()
	until(r.t, func() error {
		a, err := r.send(topic)
		if err != nil {
			return err
		}
		require.NotZero(r.t, a.Code)
		return unless(a.Code == protocol.RespNoPermission || strings.Contains(a.Remark, "being imported"), a.Code, a.Remark)
	})
}

func (r importRig) send(topic string) (*protocol.Command, error) {
	c, err := remoting.Dial(r.t.Context(), r.via.at(r.shard).addr, remoting.ClientOptions{Timeout: time.Minute})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	cmd := &protocol.Command{Code: protocol.ReqSendMessage, Body: []byte("body")}
	for pair := range slices.Chunk(sendFields(topic), 2) {
		cmd.Ext.Set(pair[0], pair[1])
	}
	return c.Call(r.t.Context(), cmd)
}

// awaitQueues waits until a node has this route of a topic; see [member.queues].
func (m *member) awaitQueues(t *testing.T, topic string, want map[string]string) {
	t.Helper()
	until(t, func() error {
		got := m.queues(t, topic)
		return unless(maps.Equal(want, got), m.addr, got)
	})
}

// sourceRecord is a message in queue 0 of the source. Its body is also its key and unique key.
func sourceRecord(topic string, offset int64, body string, properties ...string) *message.Record {
	host := netip.MustParseAddrPort("192.0.2.1:10911")
	r := &message.Record{
		Topic: []byte(topic), Body: []byte(body), QueueOffset: message.QueueOffset(offset), Position: message.Position(1000 * offset),
		BornTime: sourceTime.UnixMilli(), StoreTime: sourceTime.UnixMilli() + 1000*offset, BornHost: host, StoreHost: host,
	}
	for pair := range slices.Chunk(append(properties, message.PropertyUniqueKey, "id-"+body, message.PropertyKeys, body), 2) {
		r.Properties = message.AppendProperty(r.Properties, pair[0], pair[1])
	}
	return r
}

func encoded(records ...*message.Record) (raw apiclient.Bytes) {
	for _, r := range records {
		raw = message.AppendRecord(raw, r)
	}
	return raw
}
