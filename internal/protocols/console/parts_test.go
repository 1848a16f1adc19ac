package console

import (
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/history"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func viewOf(form url.Values) *view {
	r := &http.Request{Form: form, URL: &url.URL{Path: root, RawQuery: form.Encode()}}
	return &view{Kit: kit.New(r, time.Now), r: r}
}

func TestNumbers(t *testing.T) {
	require.Equal(t, []string{"-123", "-1,234,567", "0", "< 0.1", "2.5", "1,000", "1.5 KiB", "90 s", "3 min", "2.5 h"}, []string{
		kit.Count(-123), kit.Count(-1234567), kit.Amount(0), kit.Amount(0.01), kit.Amount(2.5), kit.Amount(999.6), kit.Size(1536), kit.English.Duration(90), kit.English.Duration(170), kit.English.Duration(9000),
	})
}

func TestNextStaysInTheConsole(t *testing.T) {
	for _, next := range []string{"", "//shop.example/console/x", "https://shop.example/console/x", `/\shop.example`, `/console/../\shop.example`, "/metrics", "javascript:1"} {
		require.Equal(t, root, viewOf(url.Values{"next": {next}}).next(), next)
	}
	const inside = "/console/topics/%25DLQ%25a?queues=2"
	require.Equal(t, inside, viewOf(url.Values{"next": {inside}}).next())
}

func TestDifference(t *testing.T) {
	require.Equal(t, "a.x: – → y, queues: 4 → 8", difference(`{"name":"t","queues":4}`, `{"name":"t","queues":8,"a":{"x":"y"}}`))
	require.Equal(t, "queues: 8", difference("", `{"queues":8,"ordered":false}`))
	require.Equal(t, "1h → 2h", difference(`"1h"`, `"2h"`))
	require.Equal(t, "not JSON", difference("", "not JSON"))
}

func TestPairsAreAChange(t *testing.T) {
	v := viewOf(url.Values{"p": {"same=1\r\n\r\nnew = a=b"}, "bad": {"x"}})
	require.Equal(t, map[string]string{"new": "a=b", "gone": ""}, v.Pairs("p", map[string]string{"same": "1", "gone": "2"}))
	require.Empty(t, v.Pairs("absent", map[string]string{"stays": "1"}))
	require.NoError(t, v.BadInput)
	v.Pairs("bad", nil)
	require.ErrorContains(t, v.BadInput, "name=value")
}

func TestViewers(t *testing.T) {
	for _, c := range []struct {
		body, viewer, want string
		remark             bool
	}{
		{`{"n":12345678901234567890}`, "", "{\n  \"n\": 12345678901234567890\n}", false},
		{`{"n":1}`, "text", `{"n":1}`, false},
		{"\xff\x00", "", "ff 00", false},
		{"\xff", "text", "\uFFFD", false},
		{"{", "json", "{", true},
		{strings.Repeat("好", textBytes), "", "好…", true},
		{strings.Repeat("[", 9000) + strings.Repeat("]", 9000), "json", "[[[[", false},
	} {
		code, remark := viewOf(nil).body([]byte(c.body), c.viewer)
		require.Contains(t, string(code), c.want)
		require.Equal(t, c.remark, remark != nil)
	}
}

func TestSortingAndPaging(t *testing.T) {
	orders := []kit.Order[string]{{Name: "name", Value: nil}, {Name: "size", Value: func(s string) float64 { return float64(len(s)) }}}
	for query, want := range map[string]string{
		"": "a bbb", "sort=-name": "dd c", "sort=size": "bbb dd", "sort=size&page=2": "a c", "sort=x&page=99999999999999999999": "c dd", "page=-1": "a bbb",
	} {
		form, _ := url.ParseQuery(query)
		v := viewOf(form)
		table := v.Table("Name", "Size")
		require.Equal(t, want, strings.Join(kit.Paged(v.Kit, table, "page", 2, kit.Sorted(v.Kit, table, []string{"a", "bbb", "c", "dd"}, orders)), " "), query)
	}
}

func TestHealthIsNotGoodWithoutEvidence(t *testing.T) {
	for want, s := range map[string]*sample.Sample{
		"first measurement": {}, "broker-b": {Missing: []string{"broker-b"}}, "node-2": {Down: map[string]string{"node-2": "refused"}},
		"disk": {Replicas: []sample.Replica{{DiskFull: "read-only"}}},
	} {
		n := (&view{Kit: &kit.Kit{}, sample: s}).health(firingAlarms{})
		require.Contains(t, n.Title, want)
		require.NotEqual(t, ui.Good, n.Tone)
	}
}

func TestMembersThatAreLeftOutAreCounted(t *testing.T) {
	g := &manage.Group{GroupSummary: manage.GroupSummary{Name: "billing", Members: 1200}, Clients: make([]manage.Client, manage.MaxLimit)}
	table := viewOf(nil).members(g)
	require.Equal(t, "1–16 of 1,000. 200 more not shown.", table.Summary)
	require.Contains(t, table.Pages, ui.Link{Text: "All members", URL: "/console/clients?group=billing&kind=consumer"})
}

func TestNumbersThatMoveHaveCharts(t *testing.T) {
	v := viewOf(nil)
	v.Options, v.caller = &Options{History: new(history.History)}, &broker.Caller{Identity: broker.Identity{Protocol: admission.Server, User: "support", Role: broker.Viewer}}
	for second := range int64(2) {
		v.sample = &sample.Sample{
			At:       time.Unix(1e9+second, 0),
			Replicas: []sample.Replica{{Node: "n", Shard: "s", LogBytes: 1, Behind: 1, Sync: time.Millisecond, DiskFree: 1, DiskUse: 0.5}},
			Groups:   []sample.Group{{Name: "billing", Topics: []sample.Subscription{{Topic: "orders", Lag: 3, LagAge: time.Second}}}},
		}
		v.History.Add(v.sample)
	}
	cells := slices.Concat(v.replicas(&health.Status{}).Rows[0][3:], v.subscribers(&manage.Topic{Name: "orders", Groups: []string{"billing"}}, groupLink).Rows[0][2:])
	for i, peak := range []string{"1 B", "1 B", "1 ms", "1 B", "50%", "3", "1 s"} {
		require.NotNil(t, cells[i].Chart, i)
		require.Equal(t, "last 1 s peak "+peak, cells[i].Chart.Label)
	}
}

func TestManualGivesTheLimitsOfBodies(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/operations/console.md")
	require.NoError(t, err)
	require.Contains(t, string(manual), kit.Size(textBytes)+", or "+kit.Size(hexBytes)+" in hex")
}
