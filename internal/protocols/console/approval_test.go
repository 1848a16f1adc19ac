package console_test

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/metaqtest"
)

func (a answer) version() string {
	return regexp.MustCompile(`name="version" value="(\w+)"`).FindStringSubmatch(a.html)[1]
}

func TestApprovalIsOfWhatThePageShowed(t *testing.T) {
	b := start(t)
	apply := func(rate, members string) {
		b.act("applications/new", "kind", "group", "name", "caches", "owner", "ann", "purpose", "Caches", "broadcast", "true", "rate", rate, "members", members)
	}
	const approve = "applications/group/caches/approve"
	apply("200", "80")
	seen := b.get(approve)
	require.Contains(t, seen.text(), "16,000 deliveries a second")
	apply("9000", "5000")
	refused := b.post(approve, "version", seen.version())
	require.Equal(t, http.StatusConflict, refused.status)
	require.Regexp(t, "nothing was decided.*Deliveries per second 16,000 45,000,000", refused.text())
	byAPI := b.do(http.MethodPost, "/api/v1/applications/group/caches/approve", "application/json", `{"version":"`+seen.version()+`"}`)
	require.Equal(t, http.StatusConflict, byAPI.status, byAPI.html)
	require.Contains(t, b.act(approve, "version", refused.version()).text(), "Approved")
}

func TestEnvironmentIsNamedAndChangedOnItsPage(t *testing.T) {
	b := start(t)
	form := []string{"name", "eu-1", "mode", "controlled", "trial", "30", "warn", "7"}
	require.Contains(t, b.post("environment/edit", form...).text(), "type the present name")
	require.NotContains(t, b.get("").html, "top production")
	b.act("environment/edit", append(form, "confirm", "open")...)
	page := b.act("environment/rules/new", "check", "members", "max", "5", "otherwise", "refuse", "name", "few")
	require.Contains(t, page.text(), "few Members All at most 5 Refused")
	remove := page.links("name=few")[0]
	require.NotContains(t, b.act(remove).text(), "at most 5 ")
	require.Equal(t, http.StatusConflict, b.post(remove).status)

	b.becomeAdministrator()
	for _, a := range []answer{b.get("topics-new"), b.get("nothing"), b.another().get("sign-in")} {
		require.Regexp(t, `· eu-1 · MetaQ</title>.*class="top production".*<b>eu-1</b>`, a.html)
	}
	require.NotContains(t, b.act("environment/edit", append(form, "production", "false")...).html, "top production")
}

func TestGoClientFollowsTheControl(t *testing.T) {
	b := start(t)
	p, err := b.client().Producer(client.ProducerGroup("shop"))
	require.NoError(t, err)
	b.flood(p, "prices", 1)
	b.await("clients?kind=producer", "shop")
	b.api(http.MethodPut, "/environment", `{"mode":"controlled"}`, nil)
	b.flood(p, "prices", 1)

	b.act("applications/new", "kind", "group", "name", "caches", "owner", "ann", "purpose", "Caches", "rate", "1")
	refusals, got := make(chan struct{}, 1), make(chan struct{}, 2)
	log := slog.New(slog.NewTextHandler(watchFor{"by broadcast way", refusals}, &slog.HandlerOptions{Level: slog.LevelDebug}))
	c, err := client.New(b.addr, client.WithLogger(log))
	require.NoError(t, err)
	defer c.Close()
	_, err = c.Consumer("caches", func(context.Context, *client.Delivery) error { got <- struct{}{}; return nil },
		client.Subscribe("prices", ""), client.Broadcast(), client.FromFirst())
	require.NoError(t, err)
	select {
	case <-refusals:
	case <-got:
		t.Fatal("a message was broadcast without approval")
	}
}

// watchFor signals when a line of a log contains a text.
type watchFor struct {
	text  string
	found chan struct{}
}

func (w watchFor) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(w.text)) {
		select {
		case w.found <- struct{}{}:
		default:
		}
	}
	return len(line), nil
}

func TestHistoryHasTheOffsetsOfADeletedGroupOnEveryShard(t *testing.T) {
	c := metaqtest.StartCluster(t, metaqtest.Setting("shards", "3"))
	c.CreateTopic("orders", 1)
	b := (&browser{TB: t, addr: c.Nodes()[2].Addr()}).another()
	succeeds := func(method, path, body string) {
		require.Eventually(t, func() bool { return b.do(method, "/api/v1"+path, "application/json", body).status < 300 }, time.Minute, 10*time.Millisecond)
	}
	testcluster.WaitPreferredLeaders(t, c.Addr(), 3) // a shard whose lead moves between a change and its event does not store the event
	succeeds(http.MethodPut, "/environment", `{"mode":"open"}`)
	succeeds(http.MethodPost, "/groups", `{"name":"billing"}`)
	succeeds(http.MethodPost, "/groups/billing/reset", `{"topic":"orders","to":"earliest"}`)
	succeeds(http.MethodDelete, "/groups/billing", "")
	byShard := map[string]audit.Event{}
	require.Eventually(t, func() bool {
		var page struct{ Items []audit.Event }
		_ = json.Unmarshal([]byte(b.do(http.MethodGet, "/api/v1/audit?kind=group&name=billing", "", "").html), &page)
		for _, e := range page.Items {
			if e.Action == "delete offsets" {
				byShard[e.Shard] = e
			}
		}
		return len(byShard) == 3
	}, time.Minute, 10*time.Millisecond)
	for shard, e := range byShard {
		page := b.await("changes/"+e.ID, `orders\.0 0`)
		require.Equal(t, "metaq offset reset --group 'billing' --topic 'orders' --broker '"+shard+"' --queue 0 --to 0 --yes", page.code())
	}
}

func TestHistoryHasThePositionOfABroadcastMember(t *testing.T) {
	b := start(t)
	b.api(http.MethodPost, "/topics", `{"name":"prices","queues":1}`, nil)
	c, got := b.client(), make(chan struct{}, 100)
	p, err := c.Producer()
	require.NoError(t, err)
	b.flood(p, "prices", 3)
	_, err = c.Consumer("caches", func(context.Context, *client.Delivery) error { got <- struct{}{}; return nil },
		client.Subscribe("prices", ""), client.Broadcast(), client.FromFirst())
	require.NoError(t, err)
	<-got
	b.await("groups/caches", "prices Connected 0 ")
	b.api(http.MethodPost, "/groups/caches/reset", `{"topic":"prices","to":"earliest"}`, nil)
	page := b.get(b.get("changes?kind=group").links("changes/")[0])
	require.Regexp(t, `^metaq offset reset --group 'caches' --member '.+' --topic 'prices' --broker '.+' --queue 0 --to 3 --yes$`, page.code())
}

func TestOnlyAdministratorsSeeAFormerEmailAddress(t *testing.T) {
	b := start(t)
	b.becomeAdministrator()
	var ada struct{ Password string }
	b.api(http.MethodPost, "/users", `{"name":"ada","role":"operator"}`, &ada)
	b.api(http.MethodPost, "/users", `{"name":"bob","role":"viewer","email":"robert@example.com"}`, nil)
	b.api(http.MethodDelete, "/users/bob", "", nil)
	change := b.get("changes?kind=user&name=bob").links("changes/")[0]
	require.Contains(t, b.get(change).text(), "robert@example.com")
	operator := b.another()
	operator.act("sign-in", "name", "ada", "password", ada.Password)
	require.Contains(t, operator.get(change).text(), "r…@example.com")
	require.NotContains(t, operator.get(change).html, "robert")
	require.Equal(t, http.StatusNotFound, b.get("changes/nothing").status)
}
