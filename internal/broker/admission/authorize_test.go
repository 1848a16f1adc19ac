package admission

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/group"
	"github.com/metaqio/metaq/internal/storage/view/record"
)

// shop is a service of team, with the key k.
var shop = &Identity{Protocol: Classic, Addr: remote, User: "shop", Key: "k"}

func putRecord(tb testing.TB, s *State, table, key string, value any) {
	text, err := json.Marshal(value)
	require.NoError(tb, err)
	put := entry.PutRecord{Table: table, Key: key, Value: string(text)}
	require.NoError(tb, s.Records.FoldCommand(shard.At{Index: 1}, entry.Raw{Body: put.AppendBody(nil)}))
}

// stateWith requires authentication. Each line is a grant of team, or a rule of shop: POLICY DECISION ACTIONS RESOURCE [SOURCE].
func stateWith(tb testing.TB, lines ...string) *State {
	s := &State{Authentication: config.AuthenticationRequired, Cluster: "C", Records: record.New(), Groups: group.New(), Denials: new(Denials)}
	p := Principal{Role: Service, Owner: "team", Keys: []Key{{ID: "k"}}}
	for _, line := range lines {
		f := strings.Fields(line)
		if len(f) == 1 {
			putRecord(tb, s, Grants, GrantKey("team", line), true)
			continue
		}
		r, err := Rule{Policy: f[0], Decision: f[1], Actions: strings.Split(f[2], ","), Resource: f[3], Sources: f[4:]}.Normalize()
		require.NoError(tb, err)
		p.Rules = append(p.Rules, r)
	}
	putRecord(tb, s, Principals, "shop", p)
	return s
}

func consuming(group, topic string) Resource {
	return Resource{Kind: Group, Name: []byte(group), Topic: []byte(topic)}
}

func TestTheMostSpecificRuleDecides(t *testing.T) {
	s := stateWith(t, "custom allow pub *", "custom deny pub Topic:a*", "custom allow pub topic:ab*", "custom deny pub Topic:abc", "custom allow sub Topic:ax",
		"custom allow pub Topic:a-near 192.0.2.0/24", "custom allow pub Topic:a-far 198.51.100.7", "default deny all Topic:z")
	for topic, want := range map[string]bool{"b": true, "a": false, "ab": true, "abc": false, "abcd": true, "ax": false, "a-near": true, "a-far": false, "z": true} {
		require.Equal(t, want, Check(s, shop, Send, Topic.Named(topic)) == nil, topic)
		v, err := Explain(s, Question{User: "Shop", Action: "pub", Topic: topic, From: remote.Addr()})
		require.NoError(t, err)
		require.Equal(t, want, v.Allowed, topic)
	}
	v, _ := Explain(s, Question{User: "shop", Action: "pub", Topic: "ax"})
	require.Equal(t, "the rule Custom: Deny Pub on Topic:a*", v.Steps[0].Reason)
}

func TestARightCoversWhatClientsNeedForItAndNoMore(t *testing.T) {
	producer, consumer := []string{"custom allow pub Topic:t"}, []string{"custom allow sub Topic:t", "custom allow sub Group:g"}
	approved := []string{"topic/own", "topic/banned", "group/g", "group/h", "subscription/g/t", "default deny all *", "custom deny pub Topic:banned"}
	for i, c := range []struct {
		rules  []string
		action Action
		on     Resource
		want   bool
	}{
		{nil, Send, Topic.Named("RMQ_SYS_TRACE_TOPIC"), false},
		{nil, Lookup, Cluster.Any(), false},
		{nil, Connect, Client.Any(), true},
		{producer, Send, Topic.Named("RMQ_SYS_TRACE_TOPIC"), true},
		{producer, ReadMessages, Topic.Named("RMQ_SYS_TRACE_TOPIC"), false},
		{producer, Send, Topic.Named("C_REPLY_TOPIC"), false},
		{producer, Lookup, Topic.Named("t"), true},
		{producer, Lookup, Cluster.Any(), true},
		{producer, ReadMessages, Topic.Named("t"), false},
		{producer, Send, Topic.Named("%RETRY%t"), false},
		{producer, CreateOrChange, Topic.Named("t"), false},
		{consumer, Consume, consuming("g", "t"), true},
		{consumer, Consume, consuming("h", "t"), false},
		{consumer, Consume, consuming("g", "u"), false},
		{consumer, Consume, consuming("g", "%RETRY%g"), true},
		{consumer, Consume, consuming("g", "%RETRY%g_t"), true},
		{consumer, Consume, consuming("g", "%RETRY%g+t"), true},
		{consumer, Consume, consuming("g", "%RETRY%g+u"), false},
		{consumer, Consume, consuming("g", "%RETRY%gh"), false},
		{consumer, Consume, consuming("g", "%DLQ%g"), true},
		{consumer, Consume, consuming("g", "%DLQ%h"), false},
		{append(consumer, "custom deny sub Topic:%DLQ%*"), Consume, consuming("g", "%DLQ%g"), false},
		{consumer, Send, Topic.Named("%RETRY%g"), true},
		{consumer, Send, Topic.Named("%DLQ%g"), true},
		{consumer, Send, Topic.Named("C_REPLY_TOPIC"), true},
		{consumer, Send, Topic.Named("t"), false},
		{consumer, Lookup, Topic.Named("%RETRY%g"), true},
		{consumer, ChangeOffsets, consuming("g", "t"), false},
		{consumer, Delete, Topic.Named("%DLQ%g"), false},
		{approved, Send, Topic.Named("own"), true},
		{approved, Send, Topic.Named("banned"), false},
		{approved, Send, Topic.Named("t"), false},
		{approved, Send, Topic.Named("RMQ_SYS_TRACE_TOPIC"), true},
		{approved, Consume, consuming("h", "own"), true},
		{approved, Consume, consuming("g", "t"), true},
		{approved, Consume, consuming("h", "t"), false},
		{approved, Lookup, Topic.Named("t"), true},
		{approved, Delete, Topic.Named("own"), false},
		{[]string{"custom allow get Topic:*"}, View, Topic.Any(), true},
		{[]string{"custom allow get Topic:*", "custom deny get Topic:t"}, View, Topic.Any(), false},
		{[]string{"custom allow list Topic:*"}, View, Topic.Any(), false},
		{[]string{"custom allow list Topic:*"}, View, Resource{Kind: Topic, List: true}, true},
		{[]string{"custom allow update Cluster:C"}, ManageServices, User.Any(), true},
		{[]string{"custom allow update Cluster:other"}, Configure, Cluster.Any(), false},
		{[]string{"custom allow all *"}, ManageUsers, User.Any(), false},
		{[]string{"custom allow all *"}, CreateToken, Token.Named("viewer"), false},
	} {
		err := Check(stateWith(t, c.rules...), shop, c.action, c.on)
		require.Equal(t, c.want, err == nil, "case %d: %v", i, err)
	}
}

func TestEachModeRefusesWhatItShould(t *testing.T) {
	callers := []*Identity{
		{Protocol: Classic, Addr: remote},
		{Protocol: Classic, Addr: remote, Failure: WrongKey, Claimed: "shop"},
		{Protocol: Classic, Addr: remote, User: "shop", Key: "revoked"},
		{Protocol: Classic, Addr: remote, User: "nobody", Key: CertificateKey},
		shop,
		{Protocol: HTTP, Addr: remote, User: "ada", Role: Operator},
		{Protocol: HTTP, Addr: remote, User: "shop", Key: "k"},
		{Protocol: HTTP, Addr: remote, User: "team", Role: Viewer},
		{Protocol: HTTP, Addr: remote, User: "team", Role: Developer},
		{Protocol: HTTP, Addr: remote, User: "root", Role: Administrator},
	}
	for mode, want := range map[config.Authentication]string{
		config.AuthenticationOff: "+-++++--++", config.AuthenticationObserved: "++++++--++", config.AuthenticationRequired: "--------++",
	} {
		s, got := stateWith(t, "topic/t", "custom deny pub Topic:t"), ""
		s.Authentication = mode
		for _, id := range callers {
			got += map[bool]string{true: "+", false: "-"}[Check(s, id, Send, Topic.Named("t")) == nil]
		}
		require.Equal(t, want, got, mode)
		require.Equal(t, mode == config.AuthenticationObserved, s.Denials.Observed[NoCredentials].Load() == 1, mode)
		require.NoError(t, Check(s, callers[1], Route, Topic.Named("t")))
	}
}

func TestDenialsAreBoundedAndCounted(t *testing.T) {
	s := stateWith(t)
	for i := range 2 * maxDenials {
		require.Error(t, Check(s, shop, Send, Topic.Named(fmt.Sprint(i))))
	}
	require.False(t, Permits(s, shop, Send, Topic.Named("a question")))
	require.Error(t, Check(s, shop, Send, Topic.Named(fmt.Sprint(2*maxDenials-1))))
	rows := s.Denials.List()
	require.Len(t, rows, maxDenials)
	require.Equal(t, "192.0.2.7 shop 2 true", fmt.Sprint(rows[0].Address, " ", rows[0].User, " ", rows[0].Count, rows[0].Enforced))
	require.Contains(t, rows[0].Reason, `Pub on "Topic:1999"`)
}

func TestBadRulesAreRefused(t *testing.T) {
	for _, r := range []Rule{
		{Resource: "orders", Actions: []string{"Pub"}}, {Resource: "Topic:", Actions: []string{"Pub"}}, {Resource: "Topic:*x", Actions: []string{"Pub"}},
		{Resource: "*"}, {Resource: "*", Actions: []string{"Any"}}, {Resource: "*", Actions: []string{"Pub"}, Decision: "maybe"},
		{Resource: "*", Actions: []string{"Pub"}, Sources: []string{"192.0.2.*"}}, {Resource: "*", Actions: []string{"Pub"}, Policy: "mine"},
	} {
		_, err := r.Normalize()
		require.Error(t, err, r)
		require.Equal(t, refusal.InvalidParameter, refusal.Of(err).Reason, r)
	}
	require.True(t, networkOf("::ffff:192.0.2.0/120").Contains(netip.MustParseAddr("192.0.2.7")))
}

// decisions are requests of a user with the most rules that one can have.
func decisions(tb testing.TB, caches bool) map[string]func() error {
	lines := []string{"topic/approved", "custom allow sub Group:g"}
	for i := range MaxRules/2 - 1 {
		lines = append(lines, fmt.Sprintf("custom allow pub,sub Topic:orders-%d 192.0.2.0/24", i), fmt.Sprintf("custom allow pub Topic:shop-%d-*", i))
	}
	s := stateWith(tb, lines...)
	s.Caches = caches
	check := func(action Action, on Resource) func() error {
		return func() error { return Check(s, shop, action, on) }
	}
	return map[string]func() error{
		"name": check(Send, Topic.Named("orders-7")), "prefix": check(Send, Topic.Named("shop-7-orders")), "grant": check(Send, Topic.Named("approved")),
		"pull": check(Consume, consuming("g", "orders-7")),
	}
}

func TestADecisionDoesNotAllocate(t *testing.T) {
	for _, caches := range []bool{false, true} {
		for name, decide := range decisions(t, caches) {
			require.NoError(t, decide())
			require.Zero(t, testing.AllocsPerRun(100, func() { _ = decide() }), name)
		}
	}
}

func TestACachedDecisionCountsOnlyForTheSameRequest(t *testing.T) {
	s := stateWith(t, "custom allow sub Group:g", "custom allow sub Topic:t 192.0.2.7")
	s.Caches = true
	for _, change := range []func(*Identity, *Resource){
		func(id *Identity, _ *Resource) { id.User = "shoe" },
		func(id *Identity, _ *Resource) { id.Key = "k2" },
		func(id *Identity, _ *Resource) { id.Addr = netip.MustParseAddrPort("192.0.2.8:1") },
		func(_ *Identity, on *Resource) { on.Topic[0] = 'u' },
		func(_ *Identity, on *Resource) { on.Name[0] = 'h' },
		func(_ *Identity, on *Resource) { on.Kind = Topic },
	} {
		id, on := *shop, consuming("g", "t")
		require.NoError(t, Check(s, &id, Consume, on))
		change(&id, &on)
		require.Error(t, Check(s, &id, Consume, on))
	}
}

func BenchmarkDecision(b *testing.B) {
	for _, caches := range []bool{false, true} {
		for name, decide := range decisions(b, caches) {
			b.Run(fmt.Sprint(name, "/cached=", caches), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					_ = decide()
				}
			})
		}
	}
}
